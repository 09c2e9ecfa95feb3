package delivery_test

import (
	"context"
	"errors"
	"log/slog"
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

// After a lock cycle, handlers run one at a time for a minute.
func TestCooldown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &cycling{unreliable: new(unreliable), data: sealed(t, "order").Bytes()}
		d, err := delivery.New(db, delivery.Options{Consumer: "test", Logger: slog.New(slog.DiscardHandler)})
		must(t, errors.Join(err, d.Migrate(t.Context())))
		var running atomic.Int64
		d.Handle("in", func(context.Context, string, delivery.Message) error {
			running.Add(1)
			defer running.Add(-1)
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
			requireRunning(3*time.Second, 1)
			requireRunning(55*time.Second, 1)
			requireRunning(10*time.Second, delivery.DefaultWorkers)
		}()
		runFor(t, d, 2*time.Minute, nil)
	})
}
