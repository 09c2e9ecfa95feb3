package deliverytest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/delivery"
)

// Exercise tests the contract of delivery.Database in subtests of t. The subtests share one database, in which each
// has a queue of its own.
func Exercise[Tx any](t *testing.T, b Backend[Tx]) {
	t.Run("Migrate", func(t *testing.T) { exerciseMigrate(t, b) })
	db := b.Open(t)
	if err := db.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		run  func(*queue[Tx])
	}{
		{"Model", exerciseModel[Tx]}, // runs first, because every queue that other tests create slows it down
		{"Queue", exerciseQueue[Tx]},
		{"Transact", exerciseTransact[Tx]},
		{"Savepoint", exerciseSavepoint[Tx]},
		{"Put", exercisePut[Tx]},
		{"PutRolledBack", exercisePutRolledBack[Tx]},
		{"PutAnyBytes", exercisePutAnyBytes[Tx]},
		{"Many", exerciseMany[Tx]},
		{"PutBesideOthers", exercisePutBesideOthers[Tx]},
		{"Claim", exerciseClaim[Tx]},
		{"ClaimBesideClaim", exerciseClaimBesideClaim[Tx]},
		{"Turns", exerciseTurns[Tx]},
		{"LongestDueFirst", exerciseLongestDueFirst[Tx]},
		{"Lease", exerciseLease[Tx]},
		{"SkewedClock", exerciseSkewedClock[Tx]},
		{"LeaseInLongTransaction", exerciseLeaseInLongTransaction[Tx]},
		{"ExpiredButNotTaken", exerciseExpiredButNotTaken[Tx]},
		{"LostLease", exerciseLostLease[Tx]},
		{"Hold", exerciseHold[Tx]},
		{"Renew", exerciseRenew[Tx]},
		{"RenewBesideHold", exerciseRenewBesideHold[Tx]},
		{"Settle", exerciseSettle[Tx]},
		{"Release", exerciseRelease[Tx]},
		{"ReleaseBesideExpired", exerciseReleaseBesideExpired[Tx]},
		{"SettleAndClaim", exerciseSettleAndClaim[Tx]},
		{"Requeue", exerciseRequeue[Tx]},
		{"Replay", exerciseReplay[Tx]},
		{"Complete", exerciseComplete[Tx]},
		{"Stuck", exerciseStuck[Tx]},
		{"Status", exerciseStatus[Tx]},
		{"Missing", exerciseMissing[Tx]},
		{"Purge", exercisePurge[Tx]},
		{"PurgeFromCompletion", exercisePurgeFromCompletion[Tx]},
		{"Retry", exerciseRetry[Tx]},
		{"Discard", exerciseDiscard[Tx]},
		{"CompletedOnce", exerciseCompletedOnce[Tx]},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(newQueue(t, b, db, t.Name())) })
	}
}

// exerciseMigrate creates the tables in two ways: with concurrent calls of Migrate, and, in a second database, by
// running the statements that Database.SQL returns.
func exerciseMigrate[Tx any](t *testing.T, b Backend[Tx]) {
	db := b.Open(t)
	var wait sync.WaitGroup
	for range 4 {
		wait.Go(func() {
			if err := db.Migrate(t.Context()); err != nil {
				t.Errorf("migrate beside others: %v", err)
			}
		})
	}
	wait.Wait()
	newQueue(t, b, db, "first").put(entries(1)...)

	db = b.Open(t)
	if err := db.Transact(t.Context(), func(tx Tx) error { return b.Exec(t.Context(), tx, db.SQL()) }); err != nil {
		t.Fatalf("statements of SQL: %v", err)
	}
	q := newQueue(t, b, db, "first")
	q.put(entries(1)...)
	if err := db.Migrate(t.Context()); err != nil {
		t.Fatalf("migrate after the statements of SQL: %v", err)
	}
	if s := q.state(entry("a", 1)); s != delivery.StatePending {
		t.Errorf("after another Migrate the message is %v", s)
	}
}

func exerciseQueue[Tx any](q *queue[Tx]) {
	var queues [8]delivery.Queue
	var wait sync.WaitGroup
	for i := range queues {
		wait.Go(func() {
			var err error
			if queues[i], err = q.db.Queue(q.Context(), "shop", i%2 == 1); err != nil {
				q.Errorf("queue beside others: %v", err)
			}
		})
	}
	wait.Wait()
	for i, got := range queues {
		if got.ID != queues[i%2].ID || !got.Since.Equal(queues[i%2].Since) {
			q.Errorf("got queues %+v and %+v for one name", queues[i%2], got)
		}
		if got.Consumer != "shop" || got.Outgoing != (i%2 == 1) || !isRecent(got.Since) {
			q.Errorf("got queue %+v", got)
		}
	}
	if queues[0].ID == queues[1].ID || q.queueOf("Shop", false).ID == queues[0].ID {
		q.Errorf("different queues have the id %d", queues[0].ID)
	}
}

func exerciseTransact[Tx any](q *queue[Tx]) {
	wantErr := errors.New("no")
	err := q.db.Transact(q.Context(), func(tx Tx) error { q.putIn(tx, entry("a", 1)); return wantErr })
	if !errors.Is(err, wantErr) {
		q.Errorf("transact: got error %v, want %v", err, wantErr)
	}
	q.requirePanic("transact", func() error {
		return q.db.Transact(q.Context(), func(tx Tx) error { q.putIn(tx, entry("a", 2)); panic(wantErr) })
	})
	q.putNew(entry("a", 1), entry("a", 2))
}

// requirePanic fails unless run panics.
func (q *queue[Tx]) requirePanic(what string, run func() error) {
	q.Helper()
	defer func() {
		if recover() == nil {
			q.Errorf("%s swallowed a panic", what)
		}
	}()
	q.Errorf("%s: got error %v, want a panic", what, run())
}

func exerciseSavepoint[Tx any](q *queue[Tx]) {
	wantErr := errors.New("no")
	var savepointErr error // result of the Savepoint whose function ignores a failed statement
	q.transact(func(tx Tx) {
		q.putIn(tx, entry("a", 1))
		err := q.db.Savepoint(q.Context(), tx, func(tx Tx) error { q.putIn(tx, entry("a", 2)); return wantErr })
		if !errors.Is(err, wantErr) {
			q.Errorf("error: got %v, want %v", err, wantErr)
		}
		q.requirePanic("savepoint", func() error {
			return q.db.Savepoint(q.Context(), tx, func(tx Tx) error { q.putIn(tx, entry("a", 3)); panic(wantErr) })
		})
		savepointErr = q.db.Savepoint(q.Context(), tx, func(tx Tx) error {
			q.putIn(tx, entry("a", 4))
			if err := q.backend.Exec(q.Context(), tx, "INSERT INTO nowhere VALUES (1)"); err == nil {
				q.Error("an insert without a table succeeded")
			}
			return nil
		})
		ctx, cancel := context.WithCancel(q.Context())
		err = q.db.Savepoint(ctx, tx, func(tx Tx) error { q.putIn(tx, entry("a", 5)); cancel(); return ctx.Err() })
		if !errors.Is(err, context.Canceled) {
			q.Errorf("ended context: got error %v", err)
		}
		q.check("savepoint", q.db.Savepoint(q.Context(), tx, func(tx Tx) error { q.putIn(tx, entry("a", 6)); return nil }))
	})
	if s := q.state(entry("a", 1)); s != delivery.StatePending {
		q.Errorf("what was written before the savepoints is %v", s)
	}
	q.state(entry("a", 6))
	q.putNew(entry("a", 2), entry("a", 3), entry("a", 5))
	if r := q.put(entry("a", 4))[0]; (r.Answer == delivery.Accepted) != (savepointErr != nil) {
		q.Errorf("savepoint returned error %v, and what it wrote is %v", savepointErr, r.Answer)
	}
}

func exercisePut[Tx any](q *queue[Tx]) {
	first, second := entry("a", 1), entry("a", 2)
	otherData, conflict := first, first
	otherData.Data = []byte("the fingerprint does not cover this")
	conflict.Fingerprint[0]++

	requireAnswers := func(what string, got []delivery.Receipt, want ...delivery.Answer) {
		q.Helper()
		for i, r := range got {
			if r.Answer != want[i] || r.State != delivery.StatePending || r.ID <= 0 || !isRecent(r.At) {
				q.Errorf("%s: entry %d has receipt %+v, want it %v", what, i, r, want[i])
			}
		}
	}
	const accepted, duplicate, conflicting = delivery.Accepted, delivery.Duplicate, delivery.Conflict
	firstCall := q.put(first, otherData, second, conflict, second)
	requireAnswers("within a call", firstCall, accepted, duplicate, accepted, conflicting, duplicate)
	secondCall := q.put(conflict, second, first, entry("b", 1), entry("a", 3))
	requireAnswers("across calls", secondCall, conflicting, duplicate, duplicate, accepted, accepted)
	for _, r := range []delivery.Receipt{firstCall[1], firstCall[3], secondCall[0], secondCall[2]} {
		if r.ID != firstCall[0].ID || !r.At.Equal(firstCall[0].At) {
			q.Errorf("got receipt %+v for a copy, want that of the first: %+v", r, firstCall[0])
		}
	}
	ids := map[int64]bool{firstCall[0].ID: true, firstCall[2].ID: true, secondCall[3].ID: true, secondCall[4].ID: true}
	if len(ids) != 4 {
		q.Errorf("4 messages have %d ids", len(ids))
	}

	outbox := *q
	outbox.id = q.queueOf(q.Name(), true).ID
	requireAnswers("another queue", outbox.put(first), accepted)
	requireAnswers("no entry", q.put())

	_, claimed := q.claim(10, longLease)
	if len(claimed) != 4 {
		q.Fatalf("claimed %d messages, want 4", len(claimed))
	}
	for _, c := range claimed {
		if c.ID == firstCall[0].ID && string(c.Data) != string(first.Data) {
			q.Errorf("the first copy has data %q after others came", c.Data)
		}
	}
}

// exercisePutRolledBack requires that Put leaves nothing behind if its transaction is rolled back.
func exercisePutRolledBack[Tx any](q *queue[Tx]) {
	wantErr := errors.New("no")
	err := q.db.Transact(q.Context(), func(tx Tx) error {
		q.putIn(tx, entry("a", 1))
		if r := q.putIn(tx, entry("a", 1))[0]; r.Answer != delivery.Duplicate {
			q.Errorf("a copy in the same transaction is %v", r.Answer)
		}
		return wantErr
	})
	if !errors.Is(err, wantErr) {
		q.Errorf("got error %v", err)
	}
	q.requireNoneDue()
	q.putNew(entry("a", 1))
}

// exercisePutAnyBytes stores tenants, topics and data that contain arbitrary bytes, because senders choose them.
func exercisePutAnyBytes[Tx any](q *queue[Tx]) {
	want := make(map[int64]delivery.Entry)
	for i, text := range []string{"", "\x00", "a\x00b", "\xff\xfe", "ü\U0001f511", "'; --"} {
		e := entry("", i)
		e.Tenant, e.Topic, e.Data = text, text, []byte(text)
		want[q.putNew(e)[0]] = e
	}
	_, claimed := q.claim(10, longLease)
	if len(claimed) != len(want) {
		q.Errorf("claimed %d messages, want %d", len(claimed), len(want))
	}
	for _, c := range claimed {
		e := want[c.ID]
		if c.Tenant != e.Tenant || c.Topic != e.Topic || string(c.Data) != string(e.Data) || c.Identity != e.Identity {
			q.Errorf("claimed %+v, want %+v", c.Entry, e)
		}
	}
}

// exerciseMany passes thousands of messages to single calls of Accept, Missing and Complete: more than would fit into
// the parameters of one SQL statement.
func exerciseMany[Tx any](q *queue[Tx]) {
	const n = 7000
	all := entries(n + 1)
	receipts := q.put(append(all[:n:n], all[:100]...)...)
	ids := make([]int64, n)
	identities := make([]delivery.Identity, n+1)
	for i, r := range receipts {
		if (r.Answer == delivery.Accepted) != (i < n) || r.ID != receipts[i%n].ID {
			q.Fatalf("entry %d has receipt %+v", i, r)
		}
		ids[i%n] = r.ID
	}
	for i, e := range all {
		identities[i] = e.Identity
	}
	if missing := q.missing(q.id, identities...); !slices.Equal(missing, []int{n}) {
		q.Errorf("%d messages are missing, want the last", len(missing))
	}
	if completed := q.forceComplete(q.id, ids...); completed != n {
		q.Errorf("completed %d messages, want %d", completed, n)
	}
}

// exercisePutBesideOthers stores the same messages from several goroutines at once, in different orders. Each message
// must be accepted once, and the writers must not block each other for ever.
func exercisePutBesideOthers[Tx any](q *queue[Tx]) {
	const writers, rounds, size = 4, 5, 300
	for round := range rounds {
		var receipts [writers][]delivery.Receipt
		var wait sync.WaitGroup
		for w := range writers {
			var all []delivery.Entry
			for i := range size {
				all = append(all, entry(fmt.Sprint(i%3), round*size+i))
			}
			if w%2 == 1 {
				slices.Reverse(all)
			}
			wait.Go(func() {
				if err := q.db.Transact(q.Context(), func(tx Tx) (err error) {
					receipts[w], err = q.db.Put(q.Context(), tx, q.id, all)
					return err
				}); err != nil {
					q.Errorf("put beside others: %v", err)
				}
			})
		}
		wait.Wait()
		accepted := make(map[int64]int)
		for _, r := range slices.Concat(receipts[:]...) {
			accepted[r.ID] += map[delivery.Answer]int{delivery.Accepted: 1}[r.Answer]
		}
		for id, n := range accepted {
			if n != 1 || len(accepted) != size {
				q.Fatalf("message %d of %d was accepted %d times", id, len(accepted), n)
			}
		}
		q.forceComplete(q.id, slices.Collect(maps.Keys(accepted))...)
	}
}
