package deliverytest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// In these tests, q.queueOf(q.Name(), true) is a second queue, in which an operation must not find the messages of q.
// The id 1<<40 belongs to no message.

func exerciseRequeue[Tx any](q *queue[Tx]) {
	pending := q.putNew(entry("a", 1))[0]
	q.claim(1, longLease)
	completed := q.putCompleted(entry("a", 2))[0]
	dead := q.putNew(entry("a", 3))[0]
	for _, action := range []delivery.Action{delivery.Retry, delivery.Bury} {
		token, _ := q.waitAndClaim(1, longLease)
		q.settle(token, delivery.Outcome{ID: dead, Action: action, Reason: "broken"})
	}
	requeue := func(queue int64, ids ...int64) int {
		n, err := q.db.Requeue(q.Context(), queue, ids, "repaired")
		q.check("requeue", err)
		return n
	}
	if n := requeue(q.queueOf(q.Name(), true).ID, dead); n != 0 {
		q.Errorf("requeued %d messages of another queue", n)
	}
	if n := requeue(q.id, pending, completed, dead, 1<<40); n != 1 {
		q.Errorf("requeued %d messages, want the dead one", n)
	}
	if s := q.state(entry("a", 3)); s != delivery.StatePending {
		q.Errorf("the requeued message is %v", s)
	}
	token, claimed := q.claim(10, longLease)
	if len(claimed) != 1 || claimed[0].ID != dead || claimed[0].Attempt != 1 || claimed[0].Abandoned {
		q.Fatalf("claimed %+v, want attempt 1 of %d", claimed, dead)
	}
	q.settle(token, delivery.Outcome{ID: dead, Action: delivery.Bury, Reason: "again"})
	want := []string{"failed 1: broken", "dead 2: broken", "requeued: repaired", "dead 1: again"}
	if got := q.history(true); !slices.Equal(got, want) {
		q.Errorf("got history %q, want %q", got, want)
	}
}

func exerciseReplay[Tx any](q *queue[Tx]) {
	dead := q.putDead(entry("a", 1))
	completed := q.putCompleted(entry("a", 2))[0]
	purged := q.putCompleted(entry("b", 3))[0]
	replay := func(queue int64, ids ...int64) int {
		n, err := q.db.Replay(q.Context(), queue, ids, "wrong total")
		q.check("replay", err)
		return n
	}
	if n := replay(q.queueOf(q.Name(), true).ID, completed); n != 0 {
		q.Errorf("replayed %d messages of another queue", n)
	}
	if n := replay(q.id, dead, completed, 1<<40); n != 1 {
		q.Errorf("replayed %d messages, want the completed one", n)
	}
	if n := replay(q.id, completed); n != 0 {
		q.Errorf("replayed a message that is pending")
	}
	q.waitForClockTick()
	q.purge(0, 10)
	if n := replay(q.id, purged); n != 0 {
		q.Errorf("replayed a message without its payload")
	}
	token, claimed := q.claim(10, longLease)
	if len(claimed) != 1 || claimed[0].ID != completed || claimed[0].Attempt != 1 || string(claimed[0].Data) != "message 2" {
		q.Fatalf("claimed %+v, want attempt 1 of %d", claimed, completed)
	}
	if got, want := q.history(false), []string{"replayed: wrong total"}; !slices.Equal(got, want) {
		q.Errorf("got history %q, want %q", got, want)
	}
	q.settle(token, delivery.Outcome{ID: completed, Action: delivery.Done})
	if s := q.state(entry("a", 2)); s != delivery.StateCompleted {
		q.Errorf("the replayed message is %v", s)
	}
}

func exerciseComplete[Tx any](q *queue[Tx]) {
	dead := q.putDead(entry("a", 1))
	completed := q.putCompleted(entry("a", 2))[0]
	leased := q.putNew(entry("a", 3))[0]
	token, _ := q.claim(1, longLease)
	due := q.putNew(entry("a", 4))[0]
	if n := q.forceComplete(q.queueOf(q.Name(), true).ID, due); n != 0 {
		q.Errorf("completed %d messages of another queue", n)
	}
	if n := q.forceComplete(q.id, dead, completed, leased, due, 1<<40); n != 3 {
		q.Errorf("completed %d messages, want 3", n)
	}
	q.settle(token, delivery.Outcome{ID: leased, Action: delivery.Retry})
	for i := range 4 {
		if s := q.state(entry("a", i+1)); s != delivery.StateCompleted {
			q.Errorf("message %d is %v, want it completed", i+1, s)
		}
	}
	q.requireNoneDue()
}

// forceComplete completes messages with Database.Complete, even leased ones. It returns how many were not completed
// before.
func (q *queue[Tx]) forceComplete(queue int64, ids ...int64) int {
	q.Helper()
	n, err := q.db.Complete(q.Context(), queue, ids)
	q.check("complete", err)
	return n
}

func exerciseStuck[Tx any](q *queue[Tx]) {
	q.putCompleted(entry("a", 1))
	var dead []int64
	for i := range 5 {
		dead = append(dead, q.putDead(entry("b", 10+i)))
	}
	slices.Sort(dead)
	retried := q.putNew(entry("a", 20))[0]
	token, _ := q.claim(1, longLease)
	q.settle(token, delivery.Outcome{ID: retried, Action: delivery.Retry, After: time.Hour, Reason: "busy"})
	q.putNew(entry("a", 21)) // not attempted

	page := func(after int64, limit int) (ids []int64) {
		stuck, err := q.db.Stuck(q.Context(), q.id, true, after, limit)
		q.check("stuck", err)
		for _, s := range stuck {
			if !s.Due.IsZero() || s.Attempts != 1 || s.Tenant != "b" || len(s.History) != 1 {
				q.Errorf("got dead message %+v", s)
			}
			ids = append(ids, s.ID)
		}
		return ids
	}
	if got := append(page(0, 3), page(dead[2], 3)...); !slices.Equal(got, dead) {
		q.Errorf("got dead messages %v, want %v", got, dead)
	}
	if got := page(dead[4], 3); len(got) != 0 {
		q.Errorf("got dead messages %v after the last", got)
	}
	stuck := q.stuck(false)
	if len(stuck) != 1 || stuck[0].ID != retried || stuck[0].Attempts != 1 || stuck[0].Due.IsZero() {
		q.Fatalf("got %+v, want the message that is tried again", stuck)
	}
	got, want := stuck[0].Entry, entry("a", 20)
	if got.Tenant != want.Tenant || got.Identity != want.Identity || got.Fingerprint != want.Fingerprint ||
		got.Topic != want.Topic || string(got.Data) != string(want.Data) {
		q.Errorf("got %+v, want %+v", got, want)
	}
}

func exerciseStatus[Tx any](q *queue[Tx]) {
	if s := q.status(); s.Pending != 0 || s.Retries != 0 || s.Dead != 0 || s.Oldest != 0 {
		q.Errorf("an empty queue has status %+v", s)
	}
	q.putDead(entry("a", 1))
	q.putCompleted(entry("a", 2))
	if s := q.status(); s.Pending != 0 || s.Dead != 1 || s.Oldest != 0 {
		q.Errorf("a queue without pending messages has status %+v", s)
	}
	first := q.put(entry("a", 3))[0]
	token, _ := q.claim(1, longLease)
	q.settle(token, delivery.Outcome{ID: first.ID, Action: delivery.Retry, After: time.Hour})
	q.waitForClockTick()
	q.putNew(entry("a", 4), entry("a", 5))
	s := q.status()
	if s.Pending != 3 || s.Retries != 1 || s.Dead != 1 || s.Consumer != q.Name() || s.Outgoing {
		q.Errorf("got status %+v", s)
	}
	if age := time.Since(first.At); s.Oldest <= 0 || s.Oldest > age+longLease || s.Oldest < age-longLease {
		q.Errorf("the oldest pending message is %v old, want %v", s.Oldest, age)
	}
	all, err := q.db.Status(q.Context())
	q.check("status", err)
	if !slices.IsSortedFunc(all, func(a, b delivery.Status) int { return cmp.Compare(a.Consumer, b.Consumer) }) {
		q.Errorf("queues are not in the order of their names")
	}
}

func exerciseMissing[Tx any](q *queue[Tx]) {
	q.putCompleted(entry("b", 2))
	q.put(entry("a", 1))
	identities := []delivery.Identity{{1}, entry("", 1).Identity, entry("", 2).Identity, {2}}
	if got := q.missing(q.id, identities...); !slices.Equal(got, []int{0, 3}) {
		q.Errorf("%v are missing, want the first and the last", got)
	}
	if got := q.missing(q.queueOf(q.Name(), true).ID, identities[1], identities[1]); !slices.Equal(got, []int{0, 1}) {
		q.Errorf("%v are missing in another queue, want both", got)
	}
	if got := q.missing(q.id); len(got) != 0 {
		q.Errorf("%v are missing of none", got)
	}
}

func (q *queue[Tx]) missing(queue int64, identities ...delivery.Identity) []int {
	q.Helper()
	indexes, err := q.db.Missing(q.Context(), queue, identities)
	q.check("missing", err)
	slices.Sort(indexes)
	return indexes
}

func exercisePurge[Tx any](q *queue[Tx]) {
	q.putCompleted(entries(5)...)
	dead := q.putDead(entry("b", 6))
	pending := q.putNew(entry("b", 7))[0]
	q.waitForClockTick()
	if n := q.purge(time.Hour, 100); n != 0 {
		q.Errorf("purged %d messages that are younger", n)
	}
	if a, b, c := q.purge(0, 3), q.purge(0, 3), q.purge(0, 3); a != 3 || b != 2 || c != 0 {
		q.Errorf("purged %d, %d and %d messages, want 3, 2 and 0", a, b, c)
	}
	for _, e := range entries(5) {
		if s := q.state(e); s != delivery.StateCompleted {
			q.Errorf("a purged message is %v", s)
		}
	}
	conflict := entry("a", 1)
	conflict.Fingerprint[0]++
	if r := q.put(conflict)[0]; r.Answer != delivery.Conflict {
		q.Errorf("another message with the identity of a purged one is %v", r.Answer)
	}
	if s := q.stuck(true); len(s) != 1 || s[0].ID != dead || string(s[0].Data) != "message 6" || len(s[0].History) != 1 {
		q.Errorf("got dead messages %+v after the purge", s)
	}
	if _, claimed := q.claim(10, longLease); len(claimed) != 1 || claimed[0].ID != pending ||
		string(claimed[0].Data) != "message 7" {
		q.Errorf("claimed %+v after the purge", claimed)
	}
}

// exercisePurgeFromCompletion requires that Purge counts a message's age from its latest completion. Purge must keep a
// message that was just completed, even if it was stored long ago, or was completed long ago and then replayed.
func exercisePurgeFromCompletion[Tx any](q *queue[Tx]) {
	replayed := q.putCompleted(entry("a", 1))
	dead := q.putDead(entry("a", 2))
	q.putNew(entry("a", 3))
	<-time.After(2 * shortLease)
	began := time.Now()
	_, err := q.db.Replay(q.Context(), q.id, replayed, "again")
	q.check("replay", err)
	token, claimed := q.waitAndClaim(2, longLease)
	q.settle(token, delivery.Outcome{ID: claimed[0].ID}, delivery.Outcome{ID: claimed[1].ID})
	q.forceComplete(q.id, dead)
	age := time.Since(began) + shortLease
	n := q.purge(age, 10)
	if n != 0 && time.Since(began) < age-pollInterval { // on a slow machine, the messages may really be that old
		q.Errorf("purged %d messages that were just completed", n)
		return
	}
	q.waitForClockTick()
	if n+q.purge(0, 10) != 3 {
		q.Error("not all messages were purged in the end")
	}
}

// repairer has the methods that the command "msgpath delivery" needs from a Database in addition to delivery.Operator.
type repairer interface {
	Retry(ctx context.Context, queue int64, ids []int64, reason string) (int, error)
	Discard(ctx context.Context, queue int64, ids []int64, reason string) (int, error)
	Completed(ctx context.Context, queue int64) (all, kept int64, err error)
}

// putInEachState stores six messages: a completed one, a dead one, one that is postponed for an hour, one that has
// failed and is retried in an hour, a leased one and a due one. It returns the database as a repairer, and the ids in
// that order. It skips the test if the database does not implement repairer.
func (q *queue[Tx]) putInEachState() (repairer, []int64) {
	r, ok := q.db.(repairer)
	if !ok {
		q.Skip("the database has no Retry, Discard and Completed")
	}
	var ids []int64
	for i, action := range []delivery.Action{delivery.Done, delivery.Bury, delivery.Release, delivery.Retry} {
		outcome := delivery.Outcome{Action: action, After: time.Hour, Reason: "busy"}
		ids = append(ids, q.putAndSettle(outcome, entry("a", i))...)
	}
	ids = append(ids, q.putNew(entry("a", 4))...)
	q.claim(1, longLease)
	due := entry("a", 5)
	due.Reserve = true
	return r, append(ids, q.putNew(due)...)
}

func exerciseRetry[Tx any](q *queue[Tx]) {
	r, ids := q.putInEachState()
	for queue, want := range map[int64]int{q.clockQueueID: 0, q.id: 2} {
		if n, err := r.Retry(q.Context(), queue, ids, "is back"); n != want || err != nil {
			q.Errorf("retried %d messages, want %d; %v", n, want, err)
		}
	}
	s := q.stuck(false)[0]
	want := []string{"failed 1: busy", "retried: is back"}
	if !slices.Equal(q.describeHistory(s.History), want) || s.Attempts != 1 {
		q.Errorf("got %+v, want one attempt and the history %q", s, want)
	}
	if _, claimed := q.claim(10, longLease); !slices.Equal(sortedIDs(claimed), []int64{ids[2], ids[3], ids[5]}) {
		q.Errorf("claimed %v of %v", sortedIDs(claimed), ids)
	}
}

func exerciseDiscard[Tx any](q *queue[Tx]) {
	r, ids := q.putInEachState()
	requireCompleted := func(wantAll, wantKept int64) {
		q.Helper()
		if all, kept, err := r.Completed(q.Context(), q.id); all != wantAll || kept != wantKept || err != nil {
			q.Errorf("%d messages are completed and %d kept, want %d and %d; %v", all, kept, wantAll, wantKept, err)
		}
	}
	requireCompleted(1, 1)
	for queue, want := range map[int64]int{q.clockQueueID: 0, q.id: 1} {
		if n, err := r.Discard(q.Context(), queue, ids, "malformed"); n != want || err != nil {
			q.Errorf("discarded %d messages, want %d; %v", n, want, err)
		}
	}
	if s := q.status(); s.Dead != 0 || s.Pending != 4 {
		q.Errorf("got status %+v", s)
	}
	requireCompleted(2, 2)
	q.waitForClockTick()
	q.purge(0, 10)
	requireCompleted(2, 0)
	if s := q.state(entry("a", 1)); s != delivery.StateCompleted {
		q.Errorf("a copy of the discarded message is %v", s)
	}
}

func (q *queue[Tx]) purge(age time.Duration, limit int) int {
	q.Helper()
	n, err := q.db.Purge(q.Context(), q.id, age, limit)
	q.check("purge", err)
	return n
}
