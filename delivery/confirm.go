package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/msgpath/msgpath/message"
)

const (
	askEvery  = 100 * time.Millisecond // between two questions about the messages in flight
	lostAfter = time.Second            // see flight.lostBefore
	maxSweep  = time.Minute            // longest pause between two sweeps that leave messages
	sweepRest = 30                     // a sweep without a known reason waits so many times as long as the last one took
)

// run has published messages confirmed until ctx ends. It asks about those in flight, which costs no
// read of the database. A sweep reads the outbox for the others: those that gossip has lost, that
// were published while no peer could confirm them, or by a process that has ended.
func (b *outbox[Tx]) run(ctx context.Context) {
	if !b.asks() {
		return
	}
	var (
		routine time.Time // of the next sweep without a known reason
		rested  time.Time // earliest next sweep
		failing time.Time // since when messages are not confirmed; zero: they are
		pause   = lostAfter
	)
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	for {
		b.resendLost(ctx, b.askFlight(ctx))
		if began := time.Now(); began.After(rested) && (began.After(routine) || b.canSweep()) {
			err := b.sweep(ctx)
			if pause = min(2*pause, maxSweep); err == nil {
				pause = lostAfter
			}
			took := time.Since(began)
			routine, rested = time.Now().Add(max(b.options.Lease, sweepRest*took)), time.Now().Add(max(pause, took))
		}
		switch why := b.whyUnconfirmed(); {
		case why == nil || ctx.Err() != nil:
			failing = time.Time{}
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) > lostAfter: // a new connection takes a moment
			b.warn(why)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// resendLost gives a peer the messages that gossip has lost. They leave the flight whatever it answers,
// or some that it refuses would keep their places for ever. The next sweep looks for them.
func (b *outbox[Tx]) resendLost(ctx context.Context, lost map[int64]flying) {
	ids := slices.Sorted(maps.Keys(lost))
	for left := ids; len(left) > 0; {
		page, err := b.readStuck(ctx, left[0]-1, stuckPage)
		if err != nil || len(page) == 0 {
			break
		}
		passed, _ := slices.BinarySearch(left, page[len(page)-1].ID+1)
		left = left[passed:]
		page = slices.DeleteFunc(page, func(s Stuck) bool { return lost[s.ID].topic == "" })
		if err := b.resend(ctx, page); err != nil && !errors.Is(err, ErrRefused) {
			break
		}
	}
	for _, m := range lost {
		b.ground(m.topic)
	}
	b.flight.remove(ids...)
}

// askFlight confirms the messages in flight that a peer holds, and returns those that seem lost.
func (b *outbox[Tx]) askFlight(ctx context.Context) (lost map[int64]flying) {
	all, reachable := b.flight.published(), b.reachability()
	var ids []int64
	var keys []message.Key
	for id, m := range all {
		if reachable(m.topic) {
			ids, keys = append(ids, id), append(keys, m.key)
			continue
		}
		b.flight.remove(id)
		b.ground(m.topic)
	}
	if len(ids) == 0 {
		return nil
	}
	held, _ := b.transport.Held(ctx, keys) // Reachable tells of a peer that fails
	left, err := b.confirmHeld(ctx, ids, held)
	if err != nil && ctx.Err() == nil {
		b.warn(err)
	}
	before := b.flight.lostBefore(lostAfter)
	for _, i := range left {
		if m := all[ids[i]]; m.departed.Before(before) {
			if lost == nil {
				lost = make(map[int64]flying)
			}
			lost[ids[i]] = m
		}
	}
	return lost
}

// confirmHeld completes the messages that are held, and returns the indexes of the others.
func (b *outbox[Tx]) confirmHeld(ctx context.Context, ids []int64, held []bool) (left []int, err error) {
	var done []int64
	for i, id := range ids {
		if i < len(held) && held[i] {
			done = append(done, id)
		} else {
			left = append(left, i)
		}
	}
	return left, b.Confirm(ctx, done)
}

// reachability returns a function that asks the transport once for each topic.
func (b *outbox[Tx]) reachability() func(topic string) bool {
	known := make(map[string]bool)
	return func(topic string) bool {
		if _, ok := known[topic]; !ok {
			known[topic] = b.transport.Reachable(topic) == nil
		}
		return known[topic]
	}
}

func (b *outbox[Tx]) groundedTopics() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.grounded))
}

// canSweep reports whether messages are known to wait for a peer that is there.
func (b *outbox[Tx]) canSweep() bool {
	return slices.ContainsFunc(b.groundedTopics(), b.reachability())
}

// whyUnconfirmed returns why messages that are not in flight stay unconfirmed, or nil.
func (b *outbox[Tx]) whyUnconfirmed() error {
	for _, topic := range b.groundedTopics() {
		if err := b.transport.Reachable(topic); err != nil {
			return err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.unconfirmed
}

// sweep goes through the published messages that are not underway, and confirms or resends them. It
// returns why a peer that can confirm has left some.
func (b *outbox[Tx]) sweep(ctx context.Context) (refusal error) {
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.unconfirmed = refusal
	}()
	topics := b.groundedTopics()
	b.mu.Lock()
	clear(b.grounded)
	b.mu.Unlock()
	lostBefore, reachable := b.flight.lostBefore(lostAfter), b.reachability()
	for last, more := int64(0), true; more; {
		page, err := b.readStuck(ctx, last, stuckPage)
		if more = len(page) == stuckPage; more {
			last = page[len(page)-1].ID
		}
		page = slices.DeleteFunc(page, func(s Stuck) bool {
			if b.flight.underway(s.ID, lostBefore) {
				return true
			}
			// One that was never published is left to the workers: subscribers that do not sync need the gossip.
			published := wasPublished(s)
			if published != reachable(s.Topic) {
				b.ground(s.Topic)
			}
			return !published || !reachable(s.Topic)
		})
		if err == nil {
			err = b.resend(ctx, page)
		}
		if errors.Is(err, ErrRefused) {
			refusal = cmp.Or(refusal, err)
		} else if err != nil {
			for _, topic := range topics {
				b.ground(topic)
			}
			return err
		}
		if more {
			b.resendLost(ctx, b.askFlight(ctx)) // a long sweep must not hold up new messages
		}
	}
	return refusal
}

func (d *Delivery[Tx]) readStuck(ctx context.Context, after int64, limit int) ([]Stuck, error) {
	ctx, cancel := context.WithTimeout(ctx, d.options.Timeout)
	defer cancel()
	page, err := d.db.Stuck(ctx, d.queues.Load().out.ID, false, after, limit)
	if err != nil {
		return nil, fmt.Errorf("read the outbox: %w", err)
	}
	return page, nil
}

// resend confirms messages that a peer holds, and gives it the others. Gossip would not carry them
// again while it remembers them, and store-sync only if this node's archive has kept them.
func (b *outbox[Tx]) resend(ctx context.Context, page []Stuck) error {
	var ids []int64
	var keys []message.Key
	var envs []*message.Envelope
	for _, s := range page {
		env := b.envelope(s.Entry)
		if key, err := env.Key(siteConfirm); err == nil { // else it has another program's format
			ids, keys, envs = append(ids, s.ID), append(keys, key), append(envs, env)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	held, err := b.transport.Held(ctx, keys)
	left, unwritten := b.confirmHeld(ctx, ids, held)
	for n, i := range left {
		ids[n], envs[n] = ids[i], envs[i]
	}
	ids, envs = ids[:len(left)], envs[:len(left)]
	if unwritten == nil && len(left) > 0 {
		held, err = b.transport.Resend(ctx, envs)
		left, unwritten = b.confirmHeld(ctx, ids, held)
	}
	if unwritten == nil && len(left) == 0 {
		return nil
	}
	for _, env := range envs {
		b.ground(env.Topic())
	}
	return cmp.Or(unwritten, err, errUnconfirmed)
}
