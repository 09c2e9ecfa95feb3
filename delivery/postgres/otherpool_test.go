package postgres_test

import (
	"context"
	"runtime/pprof"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/internal/testutil"
)

func TestHandlerBesideAnotherPool(t *testing.T) {
	testutil.Slow(t)
	onBoth(t, besideAnotherPool, besideAnotherPool)
}

// In each run of a handler, a query of more than a second has the other connection. The handler waits for that, and
// so do a claim, a renewal and a report of its Delivery. The application waits only for another pool.
func besideAnotherPool[Tx any](t *testing.T, c client[Tx], url string) {
	ctx, stop := context.WithCancel(t.Context())
	var application sync.WaitGroup
	defer application.Wait()
	defer stop()
	other := connect(t, url+"&pool_max_conns=1")
	conn, err := other.Acquire(ctx)
	check(t, err)
	defer conn.Release()
	application.Go(func() { _ = other.Ping(ctx) })

	a := c.start(t, url+"&pool_max_conns=2")
	o := delivery.Options{Consumer: "test", Lease: 3 * time.Second}
	drainWith(t, o, a.db, 1, func(handler context.Context, _ Tx, _ delivery.Message) error {
		begun := make(chan error, 2)
		application.Go(func() {
			pprof.SetGoroutineLabels(ctx) // as if the handler had not started it
			begun <- a.begin(func(Tx) error {
				begun <- nil
				return lifecycle.Sleep(handler, 1200*time.Millisecond)
			})
		})
		if err := <-begun; err != nil {
			return err
		}
		_, err := a.db.Status(handler)
		return err
	})
}
