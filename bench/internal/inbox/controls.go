package inbox

import (
	"context"
	"fmt"
	"time"

	"github.com/msgpath/msgpath/delivery"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

const (
	controlRounds      = 3
	controlConnections = 8
)

// Rates that the inbox is to reach, as multiples of the control.
const (
	acceptGainPostgres = 3.0
	acceptGainSQLite   = 8.0
	handleGain         = 1.8
)

// measureControls measures the inbox and simpler ways to do the same by turns, each with so many
// messages in a round.
func measureControls[Tx any](ctx context.Context, db *inboxStore[Tx], messages int) (all []result.Control, err error) {
	if err := db.exec(ctx, "CREATE TABLE control (id "+db.sequence+", identity BYTEA NOT NULL UNIQUE, fingerprint BYTEA NOT NULL, data BYTEA NOT NULL)"); err != nil {
		return nil, err
	}
	sent := 0
	fresh := func() []delivery.Message { // that were not sent before
		all := make([]delivery.Message, messages)
		for i := range all {
			sent++
			all[i] = newMessage(int64(sent), newPayload(sent, baselinePayload))
		}
		return all
	}
	accept := func(d *delivery.Delivery[Tx], callers int) calls {
		all := fresh()
		return timeCalls(ctx, callers, messages, func(i int) error {
			_, err := d.Accept(ctx, all[i])
			return err
		})
	}
	var unexpected handler

	// 1. Accept.
	for _, callers := range []int{64, 8} {
		c := result.Control{
			Name: fmt.Sprintf("accept by %d callers", callers), LeastGain: 1,
			Control: fmt.Sprintf("one autocommitted INSERT for each message, on %d connections", controlConnections),
		}
		switch {
		case callers == 8:
		case db.pool == nil:
			c.LeastGain = acceptGainSQLite
		default:
			c.LeastGain = acceptGainPostgres
		}
		d, err := db.consumer(ctx, delivery.Options{Consumer: c.Name}, &unexpected)
		if err != nil {
			return nil, err
		}
		c.Measured, c.Simpler, err = byTurns(
			func() calls { return accept(d, callers) },
			func() calls {
				all := fresh()
				return timeCalls(ctx, callers, messages, func(i int) error {
					m := all[i]
					return db.exec(ctx, "INSERT INTO control (identity, fingerprint, data) VALUES ($1, $2, $3)", m.Meta, m.Meta, m.Payload)
				})
			})
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}

	// 2. Handle, with the default options and in shared transactions.
	round := 0
	filled := func(batch int, handle func(d *delivery.Delivery[Tx], queue int64) (time.Duration, error)) func() calls {
		return func() calls {
			round++
			consumer := fmt.Sprintf("round %d", round)
			d, err := db.consumer(ctx, delivery.Options{Consumer: consumer, Batch: batch}, &unexpected)
			if err != nil {
				return calls{err: err}
			}
			if accepted := accept(d, 64); accepted.err != nil {
				return accepted
			}
			queue, err := db.Queue(ctx, consumer, false)
			if err != nil {
				return calls{err: err}
			}
			took, err := handle(d, queue.ID)
			return calls{n: messages, elapsed: took, err: err}
		}
	}
	for _, mode := range []struct {
		name  string
		batch int
		gain  float64
	}{
		{"handle with one INSERT, default options", 0, 0},
		{fmt.Sprintf("handle with one INSERT, Batch %d", delivery.DefaultBatch), delivery.DefaultBatch, handleGain},
	} {
		c := result.Control{Name: mode.name, Control: "a plain loop with one transaction for each message", LeastGain: mode.gain}
		c.Measured, c.Simpler, err = byTurns(
			filled(mode.batch, func(d *delivery.Delivery[Tx], _ int64) (time.Duration, error) { return db.handle(ctx, d, messages) }),
			filled(0, func(_ *delivery.Delivery[Tx], queue int64) (time.Duration, error) { return db.handleSingly(ctx, queue) }),
		)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if unexpected.codes != nil {
		return nil, fmt.Errorf("unexpected errors: %v", unexpected.codes)
	}
	return all, nil
}

// byTurns measures two ways to do the same in rounds, of which every second begins with the other.
func byTurns(ours, simpler func() calls) (a, b result.Measured, err error) {
	sums, sides := [2]calls{}, [2]func() calls{ours, simpler}
	for turn := range 2 * controlRounds {
		side := (turn + turn/2) % 2
		if err := sums[side].add(sides[side]()); err != nil {
			return a, b, err
		}
	}
	return sums[0].measured(), sums[1].measured(), nil
}
