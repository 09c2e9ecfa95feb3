package delivery_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

// cycling is a database with an endless queue, in which a test can roll the next handler back for a lock cycle.
type cycling struct {
	*unreliable
	data  []byte
	ids   atomic.Int64
	cycle atomic.Bool
}

func (c *cycling) Claim(context.Context, string, int64, delivery.Claim) ([]delivery.Claimed, error) {
	return []delivery.Claimed{{Entry: delivery.Entry{Topic: "in", Data: c.data}, ID: c.ids.Add(1), Attempt: 1}}, nil
}

func (c *cycling) Transact(ctx context.Context, write func(string) error) error {
	if t, ok := handling.Of(ctx); ok && c.cycle.Swap(false) {
		t.RollBack(perpool.ErrFull)
		return ctx.Err()
	}
	return write("")
}

// After a lock cycle, handlers run one at a time for 5 s, even if one of them keeps the turn for longer.
func TestCooldown(t *testing.T) {
	t.Run("short handlers", func(t *testing.T) { testCooldown(t, time.Second) })
	t.Run("one slow handler", func(t *testing.T) { testCooldown(t, 30*time.Second) })
}

func testCooldown(t *testing.T, first time.Duration) {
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
			db.cycle.Store(true)
			requireRunning(5200*time.Millisecond, 1)
			requireRunning(time.Second, delivery.DefaultWorkers)
		}()
		runFor(t, d, 2*time.Minute, nil)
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
