package delivery_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// outgoing returns a claimed message to publish, whose data is its id.
func outgoing(id byte) delivery.Claimed {
	return delivery.Claimed{Entry: delivery.Entry{Topic: "out", Data: []byte{id}}, ID: int64(id), Attempt: 1}
}

// runFor runs d for the given duration.
func runFor(t *testing.T, d *delivery.Delivery[string], duration time.Duration, publish delivery.Publisher) {
	t.Helper()
	ctx, end := context.WithTimeout(t.Context(), duration)
	defer end()
	if err := d.Run(ctx, publish); err != nil {
		t.Error(err)
	}
}

// A Publisher that ignores its context costs its own message an attempt, and holds up neither the others nor Run.
func TestHangingPublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &fakeDB{messages: []delivery.Claimed{outgoing(1), outgoing(2)}}
		d := db.delivery(t, delivery.Options{Workers: 1})
		runFor(t, d, time.Second, func(context.Context, string, []byte) error { <-t.Context().Done(); return nil })
		if len(db.settled) != 2 || db.settled[1].Action != delivery.Retry || !strings.Contains(db.settled[1].Reason, "Options.Timeout") ||
			db.settled[0] != (delivery.Outcome{ID: 2, Action: delivery.Release}) {
			t.Errorf("got outcomes %+v, want a release, and a failure that names Options.Timeout", db.settled)
		}
		if s := d.Stats(); s.Hung != 1 || s.Failed != 1 {
			t.Errorf("got stats %+v", s)
		}
	})
}

// Run stops claiming while too many calls hang, and resumes when those calls have returned.
func TestHungCallsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := new(fakeDB)
		var stopRefilling atomic.Bool
		db.onClaim = func() {
			if !stopRefilling.Load() {
				db.change(func() { db.messages = append(db.messages, outgoing(1)) })
			}
		}
		db.onClaim()
		d := db.delivery(t, delivery.Options{Workers: 1, Timeout: time.Second, Poll: time.Minute})
		unblock := make(chan struct{})
		time.AfterFunc(time.Hour, func() {
			if n := d.Stats().Hung; n != 1000 {
				t.Errorf("%d calls hang, want 1000", n)
			}
			stopRefilling.Store(true)
			close(unblock)
		})
		runFor(t, d, 2*time.Hour, func(context.Context, string, []byte) error { <-unblock; return nil })
		if s := d.Stats(); s.Hung != 0 || s.Completed != 1 {
			t.Errorf("got stats %+v, want no hanging call and the last message completed", s)
		}
	})
}

// hookedDB calls onBegin at the start of each transaction.
type hookedDB struct {
	*fakeDB
	onBegin func()
}

func (s hookedDB) Transact(ctx context.Context, write func(string) error) error {
	s.onBegin()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.fakeDB.Transact(ctx, write)
}

// inbox returns a Delivery with one worker, the handler h and one pending message.
func (s hookedDB) inbox(t *testing.T, h delivery.Handler[string]) *delivery.Delivery[string] {
	t.Helper()
	s.messages = []delivery.Claimed{{Entry: delivery.Entry{Topic: "in", Data: sealed(t, "order").Bytes()}, ID: 1, Attempt: 1}}
	d, err := delivery.New(s, delivery.Options{Consumer: "test", Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.Handle("in", h)
	return d
}

// A transaction that hangs, even after its context has ended, does not cost the message an attempt.
func TestDatabaseNeverAnswers(t *testing.T) {
	// Transaction 1 claims the message, and transaction 2 runs its handler.
	for hungTx, want := range map[int64]delivery.Action{1: delivery.Done, 2: delivery.Release} {
		synctest.Test(t, func(t *testing.T) {
			var transactions atomic.Int64
			db := hookedDB{new(fakeDB), func() {
				if transactions.Add(1) == hungTx {
					<-t.Context().Done()
				}
			}}
			d := db.inbox(t, func(context.Context, string, delivery.Message) error { return nil })
			runFor(t, d, 2*delivery.DefaultTimeout, nil)
			if !slices.Equal(db.settled, []delivery.Outcome{{ID: 1, Action: want}}) || d.Stats().Hung != 1 {
				t.Errorf("transaction %d hangs: got outcomes %+v and stats %+v", hungTx, db.settled, d.Stats())
			}
		})
	}
}

// The wait for a connection or for SQLite's write lock does not count against a handler's timeout.
func TestSlowBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := hookedDB{new(fakeDB), func() { time.Sleep(delivery.DefaultTimeout / 2) }}
		var left time.Duration
		runFor(t, db.inbox(t, func(ctx context.Context, _ string, _ delivery.Message) error {
			deadline, _ := ctx.Deadline()
			left = time.Until(deadline)
			return nil
		}), 3*delivery.DefaultTimeout, nil)
		if left != delivery.DefaultTimeout {
			t.Errorf("the handler had %v, want %v", left, delivery.DefaultTimeout)
		}
	})
}

// A handler that always returns ErrGaveWay is run a few times with pauses, and then its message is postponed.
func TestEndlessErrGaveWayPostpones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := hookedDB{new(fakeDB), func() {}}
		var runs []time.Time
		runFor(t, db.inbox(t, func(context.Context, string, delivery.Message) error {
			runs = append(runs, time.Now())
			return delivery.ErrGaveWay
		}), 2*time.Second, nil)
		if len(runs) < 2 || len(runs) > 10 || !runs[len(runs)-1].After(runs[0]) {
			t.Errorf("the handler ran at %v", runs)
		}
		postponed := delivery.Outcome{ID: 1, Action: delivery.Release, After: time.Second, Note: "postponed", Reason: delivery.ErrGaveWay.Error()}
		if want := []delivery.Outcome{postponed}; !slices.Equal(db.settled, want) {
			t.Errorf("got outcomes %+v, want %+v", db.settled, want)
		}
	})
}

// slowRenewalDB blocks renewals of leases until free is closed.
type slowRenewalDB struct {
	*fakeDB
	free chan struct{}
}

func (r slowRenewalDB) Renew(ctx context.Context, _ int64, _ time.Duration) error {
	select {
	case <-r.free:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A process claims nothing while a lease renewal waits for the database. Otherwise it could claim its own
// messages again, as abandoned ones.
func TestNoClaimBeforeRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := slowRenewalDB{&fakeDB{messages: []delivery.Claimed{outgoing(1)}}, make(chan struct{})}
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Lease: time.Second})
		if err != nil || d.Migrate(t.Context()) != nil {
			t.Fatal("no delivery: ", err)
		}
		time.AfterFunc(2*time.Second, func() { db.change(func() { db.messages = append(db.messages, outgoing(2)) }) })
		time.AfterFunc(5*time.Second, func() { close(db.free) })
		began := time.Now()
		secondAt := time.Duration(0)
		runFor(t, d, 10*time.Second, func(_ context.Context, _ string, data []byte) error {
			if data[0] == 1 {
				time.Sleep(8 * time.Second)
			} else {
				secondAt = time.Since(began)
			}
			return nil
		})
		if secondAt < 5*time.Second || secondAt > 6*time.Second {
			t.Errorf("the second message was claimed after %v, want just after the renewal at 5s", secondAt)
		}
	})
}
