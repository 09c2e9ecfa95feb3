package deliverytest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
)

// exerciseKeyAdded gives a message to two processes, for every pair of ways to identify it, as during a
// rolling deployment.
func exerciseKeyAdded[Tx any](q *queue[Tx]) {
	type version struct {
		*process[Tx]
		chooses bool
	}
	var want []string
	for _, format := range []message.Format{{}, {Hash: message.WakuSHA256}} {
		var versions []version
		for _, o := range []delivery.Options{
			{},
			{Key: numberOf},
			{Tenant: tenantOf},
			{Key: numberOf, Tenant: tenantOf},
			{Key: func(m delivery.Message) string { return string(m.Payload) }},
		} {
			o.Format = format
			versions = append(versions, version{q.inbox(o), false})
		}
		versions = append(versions, version{versions[0].process, true}, version{versions[3].process, true})
		for i, first := range versions {
			for j, second := range versions {
				payload := fmt.Sprintf("anna %v-%d-%d tea", format.Hash, i, j)
				want = append(want, payload)
				offer := func(v version, answer delivery.Answer) int64 {
					if v.chooses {
						return v.answers(keyed(order(payload), "event of "+payload, 1), answer)
					}
					return v.answers(order(payload), answer)
				}
				if a, b := offer(first, delivery.Accepted), offer(second, delivery.Duplicate); a != b {
					q.Errorf("%q has the receipts %d and %d", payload, a, b)
				}
			}
		}
	}
	if pending := q.status().Pending; pending != len(want) {
		q.Errorf("%d orders are %d messages", len(want), pending)
	}
}

// exerciseKeyAddedAtOnce gives processes with and without a key the same messages at the same time.
func exerciseKeyAddedAtOnce[Tx any](q *queue[Tx]) {
	var want []string
	var envs []*message.Envelope
	for i := range 50 {
		want = append(want, fmt.Sprintf("anna %d tea", i))
		envs = append(envs, q.received(order(want[i])))
	}
	some := func(m delivery.Message) string {
		if len(m.Payload)%2 == 0 {
			return ""
		}
		return numberOf(m)
	}
	var inboxes []*process[Tx]
	for _, o := range []delivery.Options{{}, {Key: numberOf}, {Key: some}, {Key: numberOf, Tenant: tenantOf}} {
		inboxes = append(inboxes, q.inbox(o))
	}
	var all sync.WaitGroup
	for _, p := range inboxes {
		all.Go(func() {
			if _, err := p.d.AcceptEnvelopes(q.Context(), slices.Concat(envs, envs[:5])); err != nil {
				q.Errorf("accept: %v", err)
			}
		})
	}
	all.Wait()
	q.handled()
	q.requireEffects(want...)
}

// exerciseKeyRemoved requires that what a process with a key took for a duplicate stays one without the key.
func exerciseKeyRemoved[Tx any](q *queue[Tx]) {
	with, without := q.inbox(delivery.Options{Key: numberOf}), q.inbox(delivery.Options{})
	first := with.answers(order("anna 1 tea"), delivery.Accepted)
	resent, other := keyed(order("anna 1 tea"), "", 2), order("anna 1 coffee")
	with.answers(resent, delivery.Duplicate)
	with.answers(other, delivery.Conflict)
	if id := without.answers(resent, delivery.Duplicate); id != first {
		q.Errorf("a copy has the receipt %d, want %d", id, first)
	}
	without.answers(other, delivery.Accepted) // it has had no effect

	var ids [2]int64
	for i, key := range []string{"request", ""} {
		q.transact(func(tx Tx) {
			var err error
			ids[i], err = with.d.Enqueue(q.Context(), tx, keyed(reply("tea"), key, 1))
			q.check("enqueue", err)
		})
	}
	if ids[0] != ids[1] {
		q.Errorf("a message was enqueued as %d with a key, and as %d without", ids[0], ids[1])
	}
}

// exerciseStopAfterPreparer ends Run while a preparer is at work. All that was prepared is completed.
func exerciseStopAfterPreparer[Tx any](q *queue[Tx]) {
	busy := newGate(q)
	var prepared []string
	p := q.process(delivery.Options{Workers: 1})
	p.d.Prepare(orders, func(ctx context.Context, m delivery.Message) (delivery.Handler[Tx], error) {
		if prepared = append(prepared, string(m.Payload)); len(prepared) == 2 {
			return q.effect, busy.pass(ctx)
		}
		return q.effect, nil
	})
	p.accept("a", "b", "c")
	p.run(nil)
	receive(q, busy.reached)
	p.end()
	close(busy.open)
	p.stop()
	if q.requireEffects(prepared...); len(prepared) != 2 {
		q.Errorf("%q were prepared, want none after the stop", prepared)
	}
}

// exercisePreparedOnce prepares more messages than their handlers leave room for in one transaction.
func exercisePreparedOnce[Tx any](q *queue[Tx]) {
	var prepared atomic.Int64
	p := q.process(delivery.Options{Workers: 1})
	p.d.Prepare(orders, func(context.Context, delivery.Message) (delivery.Handler[Tx], error) {
		prepared.Add(1)
		return func(ctx context.Context, tx Tx, m delivery.Message) error {
			if string(m.Payload) == "long" {
				<-time.After(short + pause)
			}
			return q.effect(ctx, tx, m)
		}, nil
	})
	all := []string{"long", "a", "b"}
	p.accept(all...)
	p.run(nil)
	q.waitUntilDone()
	if q.requireEffects(all...); prepared.Load() != 3 {
		q.Errorf("3 messages were prepared %d times", prepared.Load())
	}
}
