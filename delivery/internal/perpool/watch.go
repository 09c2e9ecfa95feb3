package perpool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

const (
	// checkInterval is the time between two checks of a pool that moves. A faster transaction costs only a timer.
	checkInterval = 250 * time.Millisecond

	// askAfter is how long the pool must stand still before the database is asked about locks, and again between
	// two questions. It equals PostgreSQL's default deadlock_timeout.
	askAfter = time.Second

	// stallAfter is how long the pool must stand still for a warning, and for a rollback if the database cannot be
	// asked. It is half of SQLite's busy timeout, so the writers that wait for the handler do not fail.
	stallAfter = 5 * time.Second

	// mostAssumptions is how often the same handlers are rolled back for waiters that are only assumed. Without
	// a bound, a slow handler beside a full and idle pool would never complete.
	mostAssumptions = 3
)

// ErrFull is wrapped by the cause with which a Watch rolls a transaction back.
var ErrFull = fmt.Errorf("%w: the pool of connections is full and stands still", delivery.ErrGaveWay)

// Watch breaks a lock cycle that the database cannot see: a handler waits for a connection, while the
// application's writers hold all the others and wait for that handler's locks.
//
// It has one rule. A transaction of handlers is rolled back only if the pool is full, has returned no connection
// for a fixed time, and others wait for the transaction's locks. Any other stall ends at Options.Timeout.
type Watch struct {
	Pool Pool
	// Blocks reports whether others wait for a lock of t. If it is nil or fails, they are assumed to
	// wait once the pool has stood still for stallAfter.
	Blocks func(ctx context.Context, t handling.Transaction) (bool, error)
}

// Start watches the pool until stop is called, if ctx is that of a transaction of handlers.
func (w Watch) Start(ctx context.Context) (stop func()) {
	t, ok := handling.Of(ctx)
	if !ok {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(checkInterval, func() {
		for ctx.Err() == nil {
			w.check(ctx, t)
			_ = lifecycle.Sleep(ctx, checkInterval)
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// check applies the rule to t for as long as the pool stands still.
func (w Watch) check(ctx context.Context, t handling.Transaction) {
	still, moved := context.WithCancel(ctx)
	var judging sync.WaitGroup
	judging.Go(func() { w.judge(still, t) })
	w.Pool.AwaitConnection(ctx)
	moved()
	judging.Wait()
}

// judge warns of a standstill that has just begun, and rolls t back if the rule says so. ctx ends with the standstill.
func (w Watch) judge(ctx context.Context, t handling.Transaction) {
	began := time.Now()
	warn := sync.OnceFunc(func() { t.Stalled(w.Pool.Size(), stallAfter) })
	for lifecycle.Sleep(ctx, askAfter) == nil {
		blocks, err := w.ask(ctx, t)
		if ctx.Err() != nil {
			return
		}
		stalled := time.Since(began) >= stallAfter
		if stalled {
			warn()
		}
		switch {
		case blocks:
			t.RollBack(fmt.Errorf("%w, and other transactions wait for the handler's locks", ErrFull))
			return
		case stalled && err != nil && t.Repeats < mostAssumptions:
			t.RollBack(fmt.Errorf("%w, and other transactions may wait for the handler's locks: %w", ErrFull, err))
			return
		}
	}
}

// ask reports whether others in the pool wait for a lock of t.
func (w Watch) ask(ctx context.Context, t handling.Transaction) (bool, error) {
	if w.Pool.Size() == 1 { // the handler has the only connection
		return false, nil
	}
	if w.Blocks == nil {
		return false, errors.New("the database cannot tell")
	}
	ctx, cancel := context.WithTimeout(ctx, stallAfter-askAfter)
	defer cancel()
	return w.Blocks(ctx, t)
}
