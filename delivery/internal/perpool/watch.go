package perpool

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

const (
	// brief is how long a pool may stand still while a handler is seen in its queue.
	brief = 20 * time.Millisecond

	// patience is how long it may stand still beside any other handler. That one may be slow, or wait for a
	// goroutine that is in the queue. PostgreSQL waits as long by default before it looks for a deadlock.
	patience = time.Second
)

var errStuck = fmt.Errorf("%w: all connections of the pool are in use, and none has become free", delivery.ErrGaveWay)

// Watch ends deadlocks that the database cannot see. The application's writers keep their connections while they
// wait for a handler's lock. If they fill a bounded pool, a handler that waits for a connection is deadlocked with
// them, so its transaction gives way.
//
// If no deadlock is found then, the time that ran out is doubled. So a handler gets through however slow it is, and
// however slow the application's queries are.
type Watch[Tx any] struct {
	Pool func() Pool
	// Harmless reports whether nobody waits for a lock of tx. It returns false if it cannot tell.
	Harmless func(ctx context.Context, tx Tx) bool

	queue   queue
	slack   atomic.Int64 // nanoseconds that replace brief, since a handler in the queue was not deadlocked
	retries sync.Map     // what replaces patience, by the id of a message whose handler last gave way
}

// Handler returns write, during which the pool is watched if ctx is that of a handler's transaction.
func (w *Watch[Tx]) Handler(ctx context.Context, write func(Tx) error) func(Tx) error {
	handler, ok := handling.Of(ctx)
	if !ok {
		return write
	}
	return func(tx Tx) error { return w.watch(ctx, handler, tx, write) }
}

func (w *Watch[Tx]) watch(ctx context.Context, handler handling.Transaction, tx Tx, write func(Tx) error) error {
	pool := w.Pool()
	first := pool.Usage()
	if first.Size < 2 { // unbounded, or no handler can ever read through it
		return write(tx)
	}
	limit := patience
	if longer, ok := w.retries.LoadAndDelete(handler.Message); ok {
		limit = longer.(time.Duration)
	}

	var interrupted atomic.Pointer[standstill]
	var stood atomic.Bool
	defer interrupted.Store(&returned)     // also after a panic
	defer time.AfterFunc(brief/2, func() { // most handlers return before, and cost no goroutine
		for s := (standstill{}); interrupted.Load() == nil && ctx.Err() == nil; {
			s = w.look(ctx, pool, first, handler.Label, s.lasted, limit)
			if s.lasted > 0 {
				stood.Store(true)
			}
			if (s.place != absent || s.lasted >= limit) && interrupted.CompareAndSwap(nil, new(s)) {
				handler.Interrupt(errStuck)
			}
		}
	}).Stop()
	err := write(tx)
	s := interrupted.Swap(&returned)
	if s == nil {
		// With too much slack, it may have been a deadlock that ended when the writers timed out.
		if err == nil && stood.Load() && w.slack.Load() > 0 && !w.Harmless(ctx, tx) {
			w.slack.Store(0)
		}
		return err
	}
	// A goroutine that the handler has started counts if it has left the queue with it, before the rollback.
	waited := s.place == own || s.place == started && ctx.Err() == nil && w.queue.find(handler.Label, true) == absent
	if waited && !w.Harmless(ctx, tx) {
		w.slack.Store(0)
		return errStuck
	}
	if s.place != absent { // the next handlers will be in the queue as long
		w.slack.Store(int64(2 * s.lasted))
	}
	w.retries.Store(handler.Message, max(2*s.lasted, limit))
	return errStuck
}

// standstill is a time in which a full pool had no connection for its waiters.
type standstill struct {
	lasted time.Duration
	place  place // of the handler among them
}

// returned says that it is too late to interrupt a handler.
var returned standstill

// look watches the pool for a moment, and returns the standstill that has lasted so far, or the zero value if the pool
// has moved. Only callers that have begun to wait since first can be the handler with the label, or wait for it.
func (w *Watch[Tx]) look(ctx context.Context, pool Pool, first Usage, label string, lasted, limit time.Duration) (s standstill) {
	if u := pool.Usage(); u.InUse < u.Size || u.Waits == first.Waits && u.Waits != Unknown || !pool.StandsStill(ctx, brief) {
		_ = lifecycle.Sleep(ctx, brief/2)
		return s
	}
	if s.lasted = lasted + brief; s.lasted >= min(time.Duration(w.slack.Load()), limit) {
		s.place = w.queue.find(label, s.lasted >= limit)
	}
	return s
}
