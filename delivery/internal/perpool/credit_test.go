package perpool

import (
	"context"
	"database/sql"
	"runtime/pprof"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/handling"
)

// withoutLocks runs a test on a pool of two, in both kinds of database, where nobody waits for a handler's lock.
func withoutLocks(t *testing.T, test func(app)) {
	for name, lockWaits := range map[string][]string{"server": nil, "embedded": {"perpool.app.blocked"}} {
		t.Run(name, func(t *testing.T) {
			withPool(t, 2, func(a app) {
				a.watch.LockWaits = lockWaits
				a.watch.Harmless = func(context.Context, *sql.Conn) bool { return lockWaits == nil }
				test(a)
			})
		})
	}
}

// nested is a request that keeps its rows open and makes another query.
func (a app) nested(ctx context.Context) {
	if conn, err := a.db.Conn(ctx); err == nil {
		defer conn.Close()
		_ = a.reads(ctx)
	}
}

// fill has slow queries take both connections.
func (a app) fill(d time.Duration) {
	for range 2 {
		go a.use(a.Context(), d)
	}
	synctest.Wait()
}

func TestNestedQueries(t *testing.T) {
	withoutLocks(t, func(a app) {
		a.watch.slack.Store(int64(time.Minute)) // as learnt beside a slow query
		for try := range 3 * doubt {
			handler, want := a.reads, detection
			if try%3 == 2 {
				handler = a.readsInGoroutine
			}
			if try == doubt {
				want = brief/2 + patience
			}
			if took, gaveWay := a.handle(handler, a.nested); !gaveWay || took != want {
				a.Errorf("deadlock %d lasted %v, and the handler gave way: %v", try, took, gaveWay)
			}
		}
	})
}

// The application has more slow queries than connections.
func TestSlowQueriesEarnCredit(t *testing.T) {
	withoutLocks(t, func(a app) {
		const query = 5 * patience
		slow := func(ctx context.Context) { _ = a.use(ctx, query) }
		for range 10 {
			a.fill(query)
			if _, gaveWay := a.handle(a.reads, slow, func(ctx context.Context) { _ = a.reads(ctx) }); !gaveWay {
				return
			}
		}
		a.Error("the handler does not get through")
	})
}

// A slow spell is over. It pays for a second of deadlocks, and so does the doubted try.
func TestDeadlocksUseUpCredit(t *testing.T) {
	withoutLocks(t, func(a app) {
		const query, tries = 5 * patience, 20
		a.fill(query)
		a.handle(a.reads)
		var all time.Duration
		for range tries {
			took, _ := a.handle(a.reads, a.nested)
			all += took
		}
		if all < patience || all > 2*patience+tries*detection {
			a.Errorf("the deadlocks lasted %v after a wait of %v", all, query)
		}
	})
}

func TestCreditExpires(t *testing.T) {
	withoutLocks(t, func(a app) {
		a.fill(patience)
		a.handle(a.reads)
		_ = sleeps(validity)(a.Context())
		for try := range 3 {
			if took, _ := a.handle(a.reads, a.nested); took != detection {
				a.Errorf("deadlock %d lasted %v", try, took)
			}
		}
	})
}

// Otherwise each deadlock would pay for a longer one.
func TestWaitBesideHandlerEarnsNothing(t *testing.T) {
	withoutLocks(t, func(a app) {
		asked := time.Now()
		a.handle(func(ctx context.Context) error {
			defer a.watch.Credit.Earn(asked)
			return sleeps(patience)(ctx)
		})
		if credit := a.watch.Credit.hold(); credit > brief {
			a.Errorf("the credit is %v", credit)
		}
	})
}

// The handler leaves a goroutine in the queue, for which it does not wait.
func TestGoroutineInBackgroundNeedsNoCredit(t *testing.T) {
	withoutLocks(t, func(a app) {
		for try, want := range []bool{true, true, false} {
			if _, gaveWay := a.handle(func(ctx context.Context) error {
				go a.reads(a.Context())
				return sleeps(4 * brief)(ctx)
			}, a.nested); gaveWay != want {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
	})
}

// The report has the label of an earlier handler, which has started it.
func TestNestedQueriesWithLabel(t *testing.T) {
	withoutLocks(t, func(a app) {
		report := func(ctx context.Context) {
			pprof.SetGoroutineLabels(handling.Label(ctx))
			a.nested(ctx)
		}
		for try := range 3 {
			if took, _ := a.handle(a.reads, report); took != detection {
				a.Errorf("deadlock %d lasted %v", try, took)
			}
		}
	})
}

// A handler's goroutine reads without the handler's context. The handler waits for it to the end, or until it is
// interrupted.
func TestNestedQueriesBesideDeafGoroutine(t *testing.T) {
	withoutLocks(t, func(a app) {
		for try := range 3 {
			var interrupted time.Duration
			began := time.Now()
			a.handleUntil(10*brief, func(ctx context.Context) error {
				context.AfterFunc(ctx, func() { interrupted = time.Since(began) })
				return a.readsInGoroutine(a.Context())
			}, a.nested)
			if synctest.Wait(); interrupted != detection {
				a.Errorf("deadlock %d was found after %v", try, interrupted)
			}
		}
		for try := range 10 {
			if took, _ := a.handle(func(ctx context.Context) error {
				go a.reads(a.Context())
				return sleeps(time.Hour)(ctx)
			}, a.nested); took > patience+brief {
				a.Errorf("deadlock %d lasted %v", try, took)
			}
		}
	})
}
