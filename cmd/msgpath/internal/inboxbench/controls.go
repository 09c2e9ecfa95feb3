package inboxbench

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

// The inbox's throughput goals, as multiples of the throughput of a control: a simpler implementation.
const (
	minAcceptSpeedupPostgres = 3.0 // for 64 concurrent callers of Accept
	minAcceptSpeedupSQLite   = 8.0 // for 64 concurrent callers of Accept
	minHandleSpeedup         = 1.8 // for handlers that share a transaction (delivery.Options.Batch)
)

// measureControls compares the inbox with controls, which are simpler implementations of the same work. The inbox and
// its control take turns, and each processes the given number of messages per turn.
func measureControls[Tx any](ctx context.Context, db *inboxStore[Tx], messages int) (controls []result.Control, err error) {
	if err := db.exec(ctx, "CREATE TABLE control (id "+db.serialType+", identity BYTEA NOT NULL UNIQUE, fingerprint BYTEA NOT NULL, data BYTEA NOT NULL)"); err != nil {
		return nil, err
	}
	lastNumber := 0
	newMessages := func() []delivery.Message { // returns messages that have not been sent before
		all := make([]delivery.Message, messages)
		for i := range all {
			lastNumber++
			all[i] = newMessage(int64(lastNumber), newPayload(lastNumber, baselinePayloadBytes))
		}
		return all
	}
	accept := func(d *delivery.Delivery[Tx], callers int) callStats {
		all := newMessages()
		return timeCalls(ctx, callers, messages, func(i int) error {
			_, err := d.Accept(ctx, all[i])
			return err
		})
	}
	var handler handlerConfig

	// 1. Accept messages, which stores them in the inbox.
	for _, callers := range []int{64, 8} {
		c := result.Control{
			Name: fmt.Sprintf("accept by %d callers", callers), LeastGain: 1,
			Control: fmt.Sprintf("one autocommitted INSERT for each message, on %d connections", controlConnections),
		}
		switch {
		case callers == 8: // LeastGain, the minimum speedup, stays 1: the inbox only has to be as fast as the control
		case db.pool == nil: // SQLite
			c.LeastGain = minAcceptSpeedupSQLite
		default:
			c.LeastGain = minAcceptSpeedupPostgres
		}
		d, err := db.newConsumer(ctx, delivery.Options{Consumer: c.Name}, &handler)
		if err != nil {
			return nil, err
		}
		c.Measured, c.Simpler, err = measureAlternately(
			func() callStats { return accept(d, callers) },
			func() callStats {
				all := newMessages()
				return timeCalls(ctx, callers, messages, func(i int) error {
					m := all[i]
					return db.exec(ctx, "INSERT INTO control (identity, fingerprint, data) VALUES ($1, $2, $3)", m.Meta, m.Meta, m.Payload)
				})
			})
		if err != nil {
			return nil, err
		}
		controls = append(controls, c)
	}

	// 2. Handle messages, first with the default options and then with a batch of messages per transaction.
	round := 0
	acceptThenHandle := func(
		batch int, handle func(d *delivery.Delivery[Tx], queue int64) (time.Duration, error),
	) func() callStats {
		return func() callStats {
			round++
			consumer := fmt.Sprintf("round %d", round)
			d, err := db.newConsumer(ctx, delivery.Options{Consumer: consumer, Batch: batch}, &handler)
			if err != nil {
				return callStats{err: err}
			}
			if accepted := accept(d, 64); accepted.err != nil {
				return accepted
			}
			queue, err := db.Queue(ctx, consumer, false)
			if err != nil {
				return callStats{err: err}
			}
			took, err := handle(d, queue.ID)
			return callStats{n: messages, elapsed: took, err: err}
		}
	}
	for _, mode := range []struct {
		name       string
		batch      int
		minSpeedup float64
	}{
		{"handle with one INSERT, default options", 0, 0},
		{fmt.Sprintf("handle with one INSERT, Batch %d", delivery.DefaultBatch), delivery.DefaultBatch, minHandleSpeedup},
	} {
		c := result.Control{Name: mode.name, Control: "a plain loop with one transaction for each message", LeastGain: mode.minSpeedup}
		c.Measured, c.Simpler, err = measureAlternately(
			acceptThenHandle(mode.batch, func(d *delivery.Delivery[Tx], _ int64) (time.Duration, error) { return db.drain(ctx, d, messages) }),
			acceptThenHandle(0, func(_ *delivery.Delivery[Tx], queue int64) (time.Duration, error) {
				return db.drainOneByOne(ctx, queue)
			}),
		)
		if err != nil {
			return nil, err
		}
		controls = append(controls, c)
	}
	if handler.byCode != nil {
		return nil, fmt.Errorf("unexpected errors: %v", handler.byCode)
	}
	return controls, nil
}

// measureAlternately runs inbox and control controlRounds times each, and returns the totals of each. The one that
// goes first changes from round to round.
func measureAlternately(inbox, control func() callStats) (inboxResult, controlResult result.Measured, err error) {
	sums := [2]callStats{}
	sides := [2]func() callStats{inbox, control}
	for turn := range 2 * controlRounds {
		side := (turn + turn/2) % 2 // 0, 1, 1, 0, 0, 1, ...
		if err := sums[side].add(sides[side]()); err != nil {
			return inboxResult, controlResult, err
		}
	}
	return sums[0].measuredResult(), sums[1].measuredResult(), nil
}
