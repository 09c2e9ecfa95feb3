package perpool

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

const patience = 100 * time.Millisecond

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
		test(app{t, db, NewWatch[*sql.Conn](func() Pool { return SQL{db} }, patience)})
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
	ctx, interrupt := context.WithCancelCause(a.Context())
	defer interrupt(nil)
	marked, cancel := context.WithTimeout(handling.Mark(a.Context(), handling.Transaction{Message: 1, Interrupt: interrupt}), time.Minute)
	defer cancel()
	defer context.AfterFunc(marked, func() { interrupt(nil) })()
	began := time.Now()
	err := a.watch.Transact(marked, func(ctx context.Context, write func(*sql.Conn) error) error {
		conn, err := a.db.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		return write(conn)
	}, func(*sql.Conn) error {
		for _, request := range requests {
			go request(marked)
			synctest.Wait()
		}
		return handler(ctx)
	})
	took, gaveWay = time.Since(began), errors.Is(err, delivery.ErrGaveWay)
	if err != nil && !gaveWay {
		a.Errorf("after %v: %v", took, err)
	}
	cancel()
	_ = lifecycle.Sleep(a.Context(), time.Millisecond) // the requests end
	return took, gaveWay
}

func (a app) reads(ctx context.Context) error { return a.use(ctx, time.Millisecond) }

// blocked is a request that waits for the handler's lock.
func (a app) blocked(ctx context.Context) { _ = a.use(ctx, time.Hour) }

func sleeps(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error { return lifecycle.Sleep(ctx, d) }
}

func TestWaitersThatTimeOut(t *testing.T) {
	withPool(t, 2, func(a app) {
		impatient := func(ctx context.Context) {
			for ctx.Err() == nil {
				request, cancel := context.WithTimeout(ctx, 7*time.Millisecond)
				a.blocked(request)
				cancel()
			}
		}
		if took, gaveWay := a.handle(a.reads, a.blocked, impatient); !gaveWay || took > starvation+patience {
			a.Errorf("the deadlock lasted %v, and the handler gave way: %v", took, gaveWay)
		}
	})
}

func TestRepeatedDeadlocksAreBrief(t *testing.T) {
	withPool(t, 2, func(a app) {
		for _, c := range []struct{ after, patience time.Duration }{{0, patience}, {0, brief}, {recovery, brief}, {memory, patience}} {
			_ = lifecycle.Sleep(a.Context(), c.after)
			if took, gaveWay := a.handle(a.reads, a.blocked); !gaveWay || took != c.patience+c.patience/Looks {
				a.Errorf("%+v: the deadlock lasted %v, and the handler gave way: %v", c, took, gaveWay)
			}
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
		if _, gaveWay := a.handle(sleeps(3*starvation), busy, busy, busy); gaveWay {
			a.Error("the handler gave way")
		}
	})
}

// After a deadlock, requests keep the pool too full for 50 ms. Then a slow handler holds up the next for headway.
func TestRecovery(t *testing.T) {
	withPool(t, 4, func(a app) {
		a.handle(a.reads, a.blocked, a.blocked, a.blocked)
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { _ = a.use(a.Context(), 49*time.Millisecond) })
		}
		synctest.Wait()
		began, starts := time.Now(), make([]time.Duration, 2)
		for i := range starts {
			all.Go(func() {
				a.handle(func(ctx context.Context) error { starts[i] = time.Since(began); return sleeps(time.Second)(ctx) })
			})
		}
		all.Wait()
		if slices.Sort(starts); starts[0] != 50*time.Millisecond || starts[1] != starts[0]+headway {
			a.Errorf("the handlers began after %v", starts)
		}
	})
}

// Each writer times out before the handler's patience is over, and another follows.
func TestWritersThatTimeOut(t *testing.T) {
	withPool(t, 2, func(a app) {
		a.watch.patience = time.Second
		impatient := func(ctx context.Context) {
			for a.use(ctx, 150*time.Millisecond) == nil {
			}
		}
		for _, lasts := range []time.Duration{recovery, relapse} {
			if _, gaveWay := a.handle(a.reads, impatient); gaveWay {
				a.Error("the handler gave way")
			}
			_ = lifecycle.Sleep(a.Context(), lasts-time.Second)
			during, patience := a.watch.state()
			_ = lifecycle.Sleep(a.Context(), time.Second)
			if after, _ := a.watch.state(); !during || after || patience != time.Second {
				a.Errorf("want a recovery of %v with the usual patience, got %v, %v and %v", lasts, during, after, patience)
			}
		}
	})
}
