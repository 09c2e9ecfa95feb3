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
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// cycling is a database with an endless queue, in which a test can roll the next handler back for a lock cycle.
type cycling struct {
	*unreliable
	data  []byte
	ids   atomic.Int64
	cause atomic.Pointer[error] // of the next rollback
}

func (c *cycling) Claim(context.Context, string, int64, delivery.Claim) ([]delivery.Claimed, error) {
	return []delivery.Claimed{{Entry: delivery.Entry{Topic: "in", Data: c.data}, ID: c.ids.Add(1), Attempt: 1}}, nil
}

func (c *cycling) Transact(ctx context.Context, write func(string) error) error {
	if t, ok := handling.Of(ctx); ok {
		if cause := c.cause.Swap(nil); cause != nil {
			t.RollBack(*cause)
			return ctx.Err()
		}
	}
	return write("")
}

// After a lock cycle, handlers run one at a time for 5 s, even if one of them keeps the turn for longer. If the database
// has not confirmed the cycle, they do so for a minute.
func TestCooldown(t *testing.T) {
	confirmed, unconfirmed := perpool.ErrFull, errors.Join(perpool.ErrFull, handling.ErrUnconfirmed)
	t.Run("short handlers", func(t *testing.T) { testCooldown(t, time.Second, 5*time.Second, confirmed, nil) })
	t.Run("one slow handler", func(t *testing.T) { testCooldown(t, 30*time.Second, 5*time.Second, confirmed, nil) })
	t.Run("unconfirmed", func(t *testing.T) { testCooldown(t, time.Second, time.Minute, unconfirmed, nil) })
	t.Run("unconfirmed, then confirmed", func(t *testing.T) { testCooldown(t, time.Second, time.Minute, unconfirmed, confirmed) })
}

// testCooldown rolls a handler back with a cause, and another 2 s later if there is a next one. The handler
// that gets the first turn takes the time first.
func testCooldown(t *testing.T, first, lasts time.Duration, cause, next error) {
	synctest.Test(t, func(t *testing.T) {
		db := &cycling{unreliable: new(unreliable), data: sealed(t, "order").Bytes()}
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Logger: slog.New(slog.DiscardHandler)})
		must(t, errors.Join(err, d.Migrate(t.Context())))
		var running atomic.Int64
		var taken atomic.Bool // the first turn
		cycle := time.Now().Add(2 * time.Second)
		d.Handle("in", func(context.Context, string, delivery.Message) error {
			running.Add(1)
			defer running.Add(-1)
			if time.Now().After(cycle) && !taken.Swap(true) {
				time.Sleep(first)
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
			if next != nil {
				db.cause.Store(&next)
			}
			requireRunning(lasts-1600*time.Millisecond, 1)
			requireRunning(time.Second, delivery.DefaultWorkers)
		}()
		runFor(t, d, 2*time.Minute, nil)
	})
}

// unused is a driver whose connections are only taken and given back.
type unused struct {
	driver.Connector
	driver.Conn
}

func (unused) Connect(context.Context) (driver.Conn, error) { return unused{}, nil }
func (unused) Close() error                                 { return nil }

// mute is a database with a bounded pool and one row, which cannot be asked who waits for the row's lock.
type mute struct {
	*cycling
	pool *sql.DB
	row  chan struct{} // holds a value while the row is locked
}

func (m mute) Transact(ctx context.Context, write func(string) error) error {
	return m.connected(ctx, func() error {
		defer perpool.Watch{Pool: perpool.SQL{DB: m.pool}}.Start(ctx)()
		return write("")
	})
}

// connected runs f with a connection of the pool.
func (m mute) connected(ctx context.Context, f func() error) error {
	conn, err := m.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f()
}

// locked runs f with the lock of the row.
func (m mute) locked(ctx context.Context, f func() error) error {
	select {
	case m.row <- struct{}{}:
		defer func() { <-m.row }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Handlers lock a row and read through a small pool, while the application writes to that row. Each cycle stalls
// both for 5 s. The cycles must end, instead of beginning again as soon as a short cooldown is over.
func TestUnconfirmedCyclesEnd(t *testing.T) {
	const settling, observed, writeEvery = 25 * time.Second, 30 * time.Second, 400 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		db := mute{&cycling{unreliable: new(unreliable), data: sealed(t, "order").Bytes()}, sql.OpenDB(unused{}), make(chan struct{}, 1)}
		defer db.pool.Close()
		db.pool.SetMaxOpenConns(5)
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Logger: slog.New(slog.DiscardHandler)})
		must(t, errors.Join(err, d.Migrate(t.Context())))
		statement := func() error { return nil }
		d.Handle("in", func(ctx context.Context, _ string, _ delivery.Message) error {
			return db.locked(ctx, func() error {
				time.Sleep(100 * time.Millisecond)
				return db.connected(ctx, statement)
			})
		})

		var application sync.WaitGroup
		var slow atomic.Int64
		began := time.Now()
		application.Go(func() {
			for time.Since(began) < settling+observed && lifecycle.Sleep(t.Context(), writeEvery) == nil {
				application.Go(func() {
					sent := time.Now()
					err := db.connected(t.Context(), func() error { return db.locked(t.Context(), statement) })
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

// repeating is a database that answers the transactions of handlers with a list of errors.
type repeating struct {
	*cycling
	errs    []error
	repeats []int // of each of those transactions
	first   handling.Transaction
	stale   bool // a transaction was told of a cycle before its beginning
}

func (r *repeating) Transact(ctx context.Context, write func(string) error) error {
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

// The time before a rollback grows with each rollback, for as long as it takes, and not with other conflicts.
func TestRollbacksAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &repeating{cycling: &cycling{unreliable: new(unreliable), data: sealed(t, "order").Bytes()}}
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
