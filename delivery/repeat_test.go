package delivery_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// requeueingDB allows concurrent writers, and lets a released message be claimed again.
type requeueingDB struct {
	*fakeDB
	all []delivery.Claimed // all[i] has the id i+1
}

func (requeueingDB) Writers() int { return 2 }

func (r requeueingDB) Settle(_ context.Context, _ string, _ int64, outcomes []delivery.Outcome) error {
	r.change(func() {
		for _, o := range outcomes {
			if o.Action == delivery.Release {
				r.messages = append(r.messages, r.all[o.ID-1])
			}
		}
	})
	return nil
}

// Three messages are claimed together. A handler call that is repeated without a failed attempt counts in
// Stats.Repeated, and is logged with its cause.
func TestRepeatsAreCounted(t *testing.T) {
	once := func(f func(*testing.T, *fakeDB) error) func(*testing.T, *fakeDB) error {
		var done atomic.Bool
		return func(t *testing.T, db *fakeDB) error {
			if done.Swap(true) {
				return nil
			}
			return f(t, db)
		}
	}
	failNext := func(_ *testing.T, db *fakeDB) error {
		db.change(func() { db.fails = 1 })
		return nil
	}
	for _, c := range []struct {
		name            string
		batch           int
		second          func(*testing.T, *fakeDB) error // the handler of the second message
		calls, repeated int
		cause           string
	}{
		{name: "slow handler in a batch", batch: 3, calls: 3, second: func(*testing.T, *fakeDB) error {
			time.Sleep(30 * time.Second)
			return nil
		}},
		{name: "failed attempt", batch: 3, calls: 3, second: func(*testing.T, *fakeDB) error { return errors.New("no") }},
		{name: "deadlock", calls: 4, repeated: 1, cause: "deadlock", second: once(func(*testing.T, *fakeDB) error { return delivery.ErrGaveWay })},
		{name: "deadlock in a batch", batch: 3, calls: 5, repeated: 2, cause: "deadlock", second: once(func(*testing.T, *fakeDB) error {
			return delivery.ErrGaveWay
		})},
		{name: "failed commit of a batch", batch: 3, calls: 6, repeated: 3, cause: "shared transaction", second: once(failNext)},
		{name: "hanging handler in a batch", batch: 3, calls: 4, repeated: 1, cause: "shared transaction", second: func(t *testing.T, _ *fakeDB) error {
			<-t.Context().Done()
			return nil
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := new(fakeDB)
				for id := range int64(3) {
					db.messages = append(db.messages, delivery.Claimed{Entry: delivery.Entry{Topic: "in", Data: sealed(t, "order").Bytes()}, ID: id + 1, Attempt: 1})
				}
				var log strings.Builder
				d, err := delivery.New(requeueingDB{db, slices.Clone(db.messages)}, delivery.Options{Consumer: "test", Batch: c.batch, Logger: slog.New(slog.NewTextHandler(&log, nil))})
				if err := errors.Join(err, d.Migrate(t.Context())); err != nil {
					t.Fatal(err)
				}
				var calls atomic.Int64
				d.Handle("in", func(_ context.Context, _ string, m delivery.Message) error {
					calls.Add(1)
					if m.ID == 2 {
						return c.second(t, db)
					}
					return nil
				})
				runFor(t, d, 5*time.Minute, nil)
				if s := d.Stats(); int(calls.Load()) != c.calls || int(s.Repeated) != c.repeated {
					t.Errorf("got %d calls and the stats %+v, want %d calls, %d of them repeated", calls.Load(), s, c.calls, c.repeated)
				}
				if logged := strings.Contains(log.String(), "run again"); logged != (c.repeated > 0) || !strings.Contains(log.String(), c.cause) {
					t.Errorf("got the log %q", &log)
				}
			})
		})
	}
}

// A preparer runs again if the transaction of its handler cannot begin.
func TestRepeatedPreparerIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := hookedDB{new(fakeDB), func() {}}
		d := db.inbox(t, func(context.Context, string, delivery.Message) error { return nil })
		d.Prepare("in", func(context.Context, delivery.Message) (delivery.Handler[string], error) {
			db.change(func() { db.fails = 1 })
			return func(context.Context, string, delivery.Message) error { return nil }, nil
		})
		runFor(t, d, time.Second, nil)
		if s := d.Stats(); s.Repeated != 1 || s.Failed != 0 {
			t.Errorf("got the stats %+v, want one repeat and no failure", s)
		}
	})
}
