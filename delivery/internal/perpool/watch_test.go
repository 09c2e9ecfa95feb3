package perpool

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"runtime/pprof"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// idle is a driver whose connections are only taken and given back.
type idle struct {
	driver.Connector
	driver.Conn
}

func (idle) Connect(context.Context) (driver.Conn, error) { return idle{}, nil }
func (idle) Close() error                                 { return nil }

// app is a pool of database/sql in virtual time.
type app struct {
	*testing.T
	db    *sql.DB
	watch *Watch[*sql.Conn]
}

func withPool(t *testing.T, size int, test func(app)) {
	synctest.Test(t, func(t *testing.T) {
		db := sql.OpenDB(idle{})
		defer db.Close()
		db.SetMaxOpenConns(size)
		test(app{t, db, &Watch[*sql.Conn]{
			Pool:     func() Pool { return SQL{db} },
			Shared:   new(Shared),
			Harmless: func(context.Context, *sql.Conn) bool { return false },
		}})
	})
}

// use keeps a connection for a time, or until ctx ends.
func (a app) use(ctx context.Context, d time.Duration) error {
	conn, err := a.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return lifecycle.Sleep(ctx, d)
}

// handle runs a handler beside requests, which begin after it and end with its transaction. It returns how long
// that took, and whether the handler gave way.
func (a app) handle(handler func(context.Context) error, requests ...func(context.Context)) (took time.Duration, gaveWay bool) {
	return a.handleUntil(time.Minute, handler, requests...)
}

// handleUntil is handle with a transaction that ends after limit.
func (a app) handleUntil(limit time.Duration, handler func(context.Context) error, requests ...func(context.Context)) (took time.Duration, gaveWay bool) {
	ctx, interrupt := context.WithCancelCause(a.Context())
	defer interrupt(nil)
	marked, cancel := context.WithTimeout(handling.Mark(handling.Label(a.Context()), handling.Transaction{Message: 1, Interrupt: interrupt}), limit)
	defer cancel()
	defer context.AfterFunc(marked, func() { interrupt(nil) })()
	began := time.Now()
	conn, err := a.db.Conn(marked)
	if err == nil {
		a.watch.Credit.Earn(began)
		begun, returned := make(chan struct{}), make(chan struct{})
		go func() {
			pprof.SetGoroutineLabels(a.Context()) // without the handler's label
			defer close(returned)
			<-begun
			for _, request := range requests {
				go request(marked)
				synctest.Wait()
			}
		}()
		err = a.watch.Handler(marked, func(*sql.Conn) error {
			close(begun)
			<-returned
			return handler(ctx)
		})(conn)
		_ = conn.Close()
	}
	took, gaveWay = time.Since(began), errors.Is(err, delivery.ErrGaveWay)
	if err != nil && !gaveWay {
		a.Errorf("after %v: %v", took, err)
	}
	cancel()
	_ = lifecycle.Sleep(a.Context(), time.Millisecond) // the requests end
	return took, gaveWay
}

func (a app) reads(ctx context.Context) error { return a.use(ctx, time.Millisecond) }

func (a app) readsInGoroutine(ctx context.Context) (err error) {
	var reader sync.WaitGroup
	reader.Go(func() { err = a.reads(ctx) })
	reader.Wait()
	return err
}

// blocked is a request that waits for the handler's lock.
func (a app) blocked(ctx context.Context) { _ = a.use(ctx, time.Hour) }

func sleeps(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error { return lifecycle.Sleep(ctx, d) }
}

// detection is how long a deadlock lasts.
const detection = brief/2 + brief

func TestWaitersThatTimeOut(t *testing.T) {
	withPool(t, 2, func(a app) {
		impatient := func(ctx context.Context) {
			for ctx.Err() == nil {
				request, cancel := context.WithTimeout(ctx, 7*time.Millisecond)
				a.blocked(request)
				cancel()
			}
		}
		if took, gaveWay := a.handle(a.reads, a.blocked, impatient); !gaveWay || took != detection {
			a.Errorf("the deadlock lasted %v, and the handler gave way: %v", took, gaveWay)
		}
	})
}

// Each writer times out, and another follows.
func TestWritersThatTimeOut(t *testing.T) {
	withPool(t, 2, func(a app) {
		impatient := func(ctx context.Context) {
			for a.use(ctx, 150*time.Millisecond) == nil {
			}
		}
		if took, gaveWay := a.handle(a.reads, impatient); !gaveWay || took != detection {
			a.Errorf("the deadlock lasted %v, and the handler gave way: %v", took, gaveWay)
		}
	})
}

func TestEveryDeadlockIsBrief(t *testing.T) {
	withPool(t, 2, func(a app) {
		for try, handler := range []func(context.Context) error{a.reads, a.reads, a.readsInGoroutine, a.reads} {
			if took, gaveWay := a.handle(handler, a.blocked); !gaveWay || took != detection {
				a.Errorf("deadlock %d lasted %v, and the handler gave way: %v", try, took, gaveWay)
			}
		}
	})
}

// The application's requests wait for the pool. So does another handler, which gives way at once.
func TestSlowHandlerIsNotDeadlocked(t *testing.T) {
	withPool(t, 3, func(a app) {
		other := func(context.Context) {
			if _, gaveWay := a.handle(func(ctx context.Context) error { _ = sleeps(brief)(ctx); return a.reads(ctx) }); !gaveWay {
				a.Error("the deadlocked handler did not give way")
			}
		}
		if took, gaveWay := a.handle(sleeps(patience-brief), other, a.blocked, a.blocked, a.blocked); gaveWay {
			a.Errorf("the slow handler gave way after %v", took)
		}
	})
}

// Among many goroutines a profile serves for long. It shows a transaction in the queue before its handler began.
func TestOldProfile(t *testing.T) {
	withPool(t, 2, func(a app) {
		for range 2 {
			go a.use(a.Context(), brief)
		}
		synctest.Wait()
		go func() {
			_ = sleeps(brief / 2)(a.Context())
			if a.watch.find("delivery_handler", 0, true).place != started {
				a.Error("the transaction is not in the queue")
			}
			a.watch.queue.mu.Lock()
			defer a.watch.queue.mu.Unlock()
			a.watch.queue.expires = time.Now().Add(patience)
		}()
		if took, gaveWay := a.handle(sleeps(patience/2), a.blocked, a.blocked); gaveWay {
			a.Errorf("the handler gave way after %v", took)
		}
	})
}

func TestSlowHandlerGetsMoreTime(t *testing.T) {
	withPool(t, 2, func(a app) {
		for try, want := range []bool{true, true, false} {
			if _, gaveWay := a.handle(sleeps(3*patience), a.blocked, a.blocked); gaveWay != want {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
	})
}

func TestSlowHandlerInMovingPool(t *testing.T) {
	withPool(t, 2, func(a app) {
		busy := func(ctx context.Context) {
			for a.reads(ctx) == nil {
			}
		}
		if _, gaveWay := a.handle(sleeps(3*patience), busy, busy, busy); gaveWay {
			a.Error("the handler gave way")
		}
	})
}

// The handler reads without its context, so only the rollback ends the deadlock.
func TestHandlerIgnoresInterrupt(t *testing.T) {
	withPool(t, 2, func(a app) {
		const rolledBack = 10 * brief
		for try := range 3 {
			var interrupted time.Duration
			began := time.Now()
			a.handleUntil(rolledBack, func(ctx context.Context) error {
				context.AfterFunc(ctx, func() { interrupted = time.Since(began) })
				return a.reads(a.Context())
			}, a.blocked)
			if synctest.Wait(); interrupted != detection {
				a.Errorf("deadlock %d was found after %v", try, interrupted)
			}
		}
	})
}

// The handler leaves a goroutine in the queue, for which it does not wait.
func TestGoroutineInBackground(t *testing.T) {
	withPool(t, 2, func(a app) {
		for try, want := range []bool{true, true, false} {
			if _, gaveWay := a.handle(func(ctx context.Context) error {
				go a.reads(a.Context())
				return sleeps(4 * brief)(ctx)
			}, a.blocked); gaveWay != want {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
	})
}

// A slow query has the other connection, and waits for no lock. Handlers learn to wait for it, until they deadlock.
func TestSlowQueries(t *testing.T) {
	withPool(t, 2, func(a app) {
		harmless := true
		a.watch.Harmless = func(context.Context, *sql.Conn) bool { return harmless }
		slow := func(ctx context.Context) { _ = a.use(ctx, 4*brief) }
		for try, want := range []bool{true, true, false, false} {
			if _, gaveWay := a.handle(a.reads, slow); gaveWay != want {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
		harmless = false
		for try, want := range []time.Duration{detection + 3*brief, detection} {
			if took, gaveWay := a.handle(a.reads, a.blocked); !gaveWay || took != want {
				a.Errorf("deadlock %d lasted %v, and the handler gave way: %v", try, took, gaveWay)
			}
		}
	})
}

// The same in a database whose stacks show who waits for a lock. However slow the queries are, no deadlock lasts longer.
func TestSlowQueriesBesideLockWaits(t *testing.T) {
	withPool(t, 2, func(a app) {
		a.watch.LockWaits = []string{"perpool.app.blocked"}
		slow := func(d time.Duration) func(context.Context) {
			return func(ctx context.Context) { _ = a.use(ctx, d) }
		}
		if _, gaveWay := a.handle(a.reads, slow(patience/2)); gaveWay {
			a.Error("the handler gave way to a query")
		}
		for try, want := range []bool{true, true, true, false} {
			if _, gaveWay := a.handle(a.reads, slow(5*patience)); gaveWay != want {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
		if took, gaveWay := a.handle(a.reads, a.blocked); !gaveWay || took != detection {
			a.Errorf("the deadlock lasted %v, and the handler gave way: %v", took, gaveWay)
		}
	})
}

// The same, but the database cannot tell that nobody waits for the handler, or somebody does.
func TestSlowQueriesLookLikeDeadlock(t *testing.T) {
	withPool(t, 2, func(a app) {
		slow := func(ctx context.Context) { _ = a.use(ctx, patience/2) }
		for try := range doubt + 1 {
			if _, gaveWay := a.handle(a.reads, slow); gaveWay != (try < doubt) {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
	})
}

func TestDeadlockIsSeldomDoubted(t *testing.T) {
	withPool(t, 2, func(a app) {
		for try := range 3 * doubt {
			if try == 2*doubt {
				_ = sleeps(certainty)(a.Context())
			}
			want := detection
			if try == doubt || try == 2*doubt {
				want = brief/2 + patience
			}
			if took, gaveWay := a.handle(a.reads, a.blocked); !gaveWay || took != want {
				a.Errorf("deadlock %d lasted %v, and the handler gave way: %v", try, took, gaveWay)
			}
		}
	})
}

// Another process has completed a message that gave way here.
func TestTriesAreForgotten(t *testing.T) {
	withPool(t, 2, func(a app) {
		a.watch.remember(2, retry{})
		_ = sleeps(memory)(a.Context())
		a.handle(a.reads, a.blocked)
		if _, ok := a.watch.retries.Load(int64(2)); ok {
			a.Error("the message is still remembered")
		}
	})
}

// Handlers have learnt to wait for longer than the writers do.
func TestSlackEnds(t *testing.T) {
	withPool(t, 2, func(a app) {
		a.watch.slack.Store(int64(patience))
		impatient := func(ctx context.Context) { _ = a.use(ctx, 5*brief) }
		for try, want := range []bool{false, true} {
			if _, gaveWay := a.handle(a.reads, impatient); gaveWay != want {
				a.Errorf("try %d gave way: %v", try, gaveWay)
			}
		}
	})
}

// A deadlock has just ended. A slow handler holds back no other.
func TestHandlersOverlapAfterDeadlock(t *testing.T) {
	withPool(t, 4, func(a app) {
		a.handle(a.reads, a.blocked, a.blocked, a.blocked)
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if took, gaveWay := a.handle(sleeps(time.Second)); gaveWay || took != time.Second {
					a.Errorf("a handler took %v, and gave way: %v", took, gaveWay)
				}
			})
		}
		all.Wait()
	})
}
