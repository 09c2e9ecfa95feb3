package delivery_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// endlessDB has an endless queue. A test can make it roll back the next handler, as if for a lock cycle. In
// such a cycle, a handler waits for a connection of a full pool whose other users wait for that handler's locks.
type endlessDB struct {
	*fakeDB
	data  []byte
	ids   atomic.Int64
	cause atomic.Pointer[error] // if set, rolls back the next handler
}

func (c *endlessDB) Claim(context.Context, string, int64, delivery.Claim) ([]delivery.Claimed, error) {
	return []delivery.Claimed{{Entry: delivery.Entry{Topic: "in", Data: c.data}, ID: c.ids.Add(1), Attempt: 1}}, nil
}

func (c *endlessDB) Transact(ctx context.Context, write func(string) error) error {
	if t, ok := handling.Of(ctx); ok {
		if cause := c.cause.Swap(nil); cause != nil {
			t.RollBack(*cause)
			return ctx.Err()
		}
	}
	return write("")
}

// After a lock cycle, handlers run one at a time for a cooldown of 5 s, even if one handler takes longer than that. The
// cooldown is a minute if the database has not confirmed the cycle.
func TestCooldown(t *testing.T) {
	confirmed, unconfirmed := perpool.ErrFull, errors.Join(perpool.ErrFull, handling.ErrUnconfirmed)
	t.Run("short handlers", func(t *testing.T) { testCooldown(t, time.Second, 5*time.Second, confirmed, nil) })
	t.Run("one slow handler", func(t *testing.T) { testCooldown(t, 30*time.Second, 5*time.Second, confirmed, nil) })
	t.Run("unconfirmed", func(t *testing.T) { testCooldown(t, time.Second, time.Minute, unconfirmed, nil) })
	t.Run("unconfirmed, then confirmed", func(t *testing.T) { testCooldown(t, time.Second, time.Minute, unconfirmed, confirmed) })
}

// testCooldown rolls a handler back with cause, and 2 s later another with nextCause, unless that is nil. The first
// handler of the cooldown runs for firstDuration.
func testCooldown(t *testing.T, firstDuration, wantCooldown time.Duration, cause, nextCause error) {
	synctest.Test(t, func(t *testing.T) {
		db := &endlessDB{fakeDB: new(fakeDB), data: sealed(t, "order").Bytes()}
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Logger: slog.New(slog.DiscardHandler)})
		must(t, errors.Join(err, d.Migrate(t.Context())))
		var running atomic.Int64
		var firstStarted atomic.Bool
		cycleAt := time.Now().Add(2 * time.Second)
		d.Handle("in", func(context.Context, string, delivery.Message) error {
			running.Add(1)
			defer running.Add(-1)
			if time.Now().After(cycleAt) && !firstStarted.Swap(true) {
				time.Sleep(firstDuration)
				return nil
			}
			time.Sleep(time.Second)
			return nil
		})
		requireRunning := func(after time.Duration, want int64) {
			time.Sleep(after)
			synctest.Wait()
			if got := running.Load(); got != want {
				t.Errorf("after another %v, %d handlers run, want %d", after, got, want)
			}
		}
		go func() {
			requireRunning(1500*time.Millisecond, delivery.DefaultWorkers)
			db.cause.Store(&cause)
			requireRunning(2*time.Second, 1)
			if nextCause != nil {
				db.cause.Store(&nextCause)
			}
			requireRunning(wantCooldown-1600*time.Millisecond, 1)
			requireRunning(time.Second, delivery.DefaultWorkers)
		}()
		runFor(t, d, 2*time.Minute, nil)
	})
}

// stubDriver is a driver whose connections are only taken and given back.
type stubDriver struct {
	driver.Connector
	driver.Conn
}

func (stubDriver) Connect(context.Context) (driver.Conn, error) { return stubDriver{}, nil }
func (stubDriver) Close() error                                 { return nil }

// opaqueLockDB has a bounded pool and one row. It cannot report who waits for the row's lock.
type opaqueLockDB struct {
	*endlessDB
	pool *sql.DB
	row  chan struct{} // holds a value while the row is locked
}

func (m opaqueLockDB) Transact(ctx context.Context, write func(string) error) error {
	return m.withConn(ctx, func() error {
		defer perpool.Watch{Pool: perpool.SQL{DB: m.pool}}.Start(ctx)()
		return write("")
	})
}

// withConn runs f with a connection of the pool.
func (m opaqueLockDB) withConn(ctx context.Context, f func() error) error {
	conn, err := m.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f()
}

// withRowLock runs f with the lock of the row.
func (m opaqueLockDB) withRowLock(ctx context.Context, f func() error) error {
	select {
	case m.row <- struct{}{}:
		defer func() { <-m.row }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Handlers lock a row and read through a small pool, while the application writes to that row. Each lock cycle
// stalls both for 5 s. The cycles must end, instead of beginning again as soon as a short cooldown is over.
func TestUnconfirmedCyclesEnd(t *testing.T) {
	const settling, observed, writeEvery = 25 * time.Second, 30 * time.Second, 400 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		db := opaqueLockDB{&endlessDB{fakeDB: new(fakeDB), data: sealed(t, "order").Bytes()}, sql.OpenDB(stubDriver{}), make(chan struct{}, 1)}
		defer db.pool.Close()
		db.pool.SetMaxOpenConns(5)
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Logger: slog.New(slog.DiscardHandler)})
		must(t, errors.Join(err, d.Migrate(t.Context())))
		statement := func() error { return nil }
		d.Handle("in", func(ctx context.Context, _ string, _ delivery.Message) error {
			return db.withRowLock(ctx, func() error {
				time.Sleep(100 * time.Millisecond)
				return db.withConn(ctx, statement)
			})
		})

		var application sync.WaitGroup
		var slow atomic.Int64
		began := time.Now()
		application.Go(func() {
			for time.Since(began) < settling+observed && lifecycle.Sleep(t.Context(), writeEvery) == nil {
				application.Go(func() {
					sent := time.Now()
					err := db.withConn(t.Context(), func() error { return db.withRowLock(t.Context(), statement) })
					if sent.Sub(began) > settling && (err != nil || time.Since(sent) > 2*time.Second) {
						slow.Add(1)
					}
				})
			}
		})
		application.Go(func() {
			time.Sleep(settling)
			early := d.Stats()
			time.Sleep(observed)
			late := d.Stats()
			if early.Repeated == 0 || late.Repeated > early.Repeated || late.Failed > 0 {
				t.Errorf("got the stats %+v and then %+v, want repeats only at first, and no failure", early, late)
			}
			if completed := late.Completed - early.Completed; completed < 250 {
				t.Errorf("%d handlers of 100 ms completed in %v", completed, observed)
			}
		})
		runFor(t, d, settling+observed+time.Second, nil)
		application.Wait()
		if slow.Load() > 0 {
			t.Errorf("%d writes waited for over 2 s after the first %v", slow.Load(), settling)
		}
	})
}

// erroringDB fails the first transactions of handlers with errs, in order.
type erroringDB struct {
	*endlessDB
	errs    []error
	repeats []int // Transaction.Repeats of each failed transaction
	first   handling.Transaction
	stale   bool // FollowsCycle has reported a cycle from before its transaction began
}

func (r *erroringDB) Transact(ctx context.Context, write func(string) error) error {
	t, ok := handling.Of(ctx)
	if !ok || len(r.repeats) == len(r.errs) {
		time.Sleep(time.Second)
		return write("")
	}
	err := r.errs[len(r.repeats)]
	if len(r.repeats) == 0 {
		r.first = t
	}
	r.stale = r.stale || t.FollowsCycle()
	r.repeats = append(r.repeats, t.Repeats)
	if errors.Is(err, perpool.ErrFull) {
		t.RollBack(err)
	}
	return err
}

// Transaction.Repeats, which lengthens the delay before the next rollback, grows with every rollback for a lock cycle.
// Other causes of ErrGaveWay do not count.
func TestRollbacksAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &erroringDB{endlessDB: &endlessDB{fakeDB: new(fakeDB), data: sealed(t, "order").Bytes()}}
		db.errs = append([]error{delivery.ErrGaveWay, delivery.ErrGaveWay}, slices.Repeat([]error{perpool.ErrFull}, 10)...)
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Workers: 1, Logger: slog.New(slog.DiscardHandler)})
		must(t, errors.Join(err, d.Migrate(t.Context())))
		d.Handle("in", func(context.Context, string, delivery.Message) error { return nil })
		runFor(t, d, time.Minute, nil)
		if want := []int{0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9}; !slices.Equal(db.repeats, want) {
			t.Errorf("the transactions had the repeats %v, want %v", db.repeats, want)
		}
		if !db.first.FollowsCycle() || db.stale {
			t.Error("want a transaction to follow exactly the cycles since its beginning")
		}
	})
}
