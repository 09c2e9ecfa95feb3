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

	// Somebody may wait for a handler's lock while slow queries have the other connections, and a transaction that was
	// rolled back cannot tell. So after doubt tries in a row, a handler in the queue is treated like any other. If the
	// pool stands still even so long, the deadlocks are real, and none is doubted for the time of certainty.
	doubt     = 7
	certainty = time.Minute

	// memory is how long the tries of a message are remembered. Another process may have completed it.
	memory = time.Hour
)

var errStuck = fmt.Errorf("%w: all connections of the pool are in use, and none has become free", delivery.ErrGaveWay)

// Watch ends deadlocks that the database cannot see. The application's writers keep their connections while they
// wait for a handler's lock. If they fill a bounded pool, a handler that waits for a connection is deadlocked with
// them, so its transaction gives way. If no deadlock is found then, the time that ran out is doubled. So a handler
// gets through however slow it is, and can wait for a slow query.
//
// Readers that keep one connection and wait for another deadlock with a handler too, without any lock. So whenever
// the application waits for a connection too, a handler waits no longer than its Credit, or than patience if it is
// doubted. The application comes first: a handler that would have to hold it up for longer does not get through.
type Watch[Tx any] struct {
	*Shared
	Pool func() Pool
	// Harmless reports whether nobody waits for a lock of tx. It returns false if it cannot tell.
	Harmless func(ctx context.Context, tx Tx) bool
	// LockWaits names the functions in which goroutines wait for a lock, if the database runs in this process. While
	// nobody is in one, a handler in the queue is only slow. Harmless can be asked only after an interruption.
	LockWaits []string

	queue   queue
	slack   atomic.Int64 // nanoseconds that replace brief, since a handler in the queue was not deadlocked
	proven  atomic.Int64 // Unix time of the last deadlock that outlasted all patience
	retries sync.Map     // a retry, by the id of a message whose handler last gave way
}

// retry is what is known of a message's tries.
type retry struct {
	tries int           // that gave way in a row
	limit time.Duration // replaces patience
	last  time.Time
}

// remember notes that the handler of a message has given way.
func (w *Watch[Tx]) remember(message int64, r retry) {
	for id, old := range w.retries.Range {
		if time.Since(old.(retry).last) > memory {
			w.retries.CompareAndDelete(id, old)
		}
	}
	w.retries.Store(message, retry{r.tries + 1, r.limit, time.Now()})
}

// certain reports whether a deadlock has lately outlasted all patience.
func (w *Watch[Tx]) certain() bool { return time.Since(time.Unix(w.proven.Load(), 0)) <= certainty }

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
	if pool.Usage().Size < 2 { // unbounded, or no handler can ever read through it
		return write(tx)
	}
	r := retry{limit: patience}
	if known, ok := w.retries.LoadAndDelete(handler.Message); ok {
		r = known.(retry)
	}
	limit, doubted := r.limit, r.tries >= doubt

	defer w.Credit.hold()
	var interrupted atomic.Pointer[standstill]
	var stood atomic.Bool
	defer interrupted.Store(&returned)     // also after a panic
	defer time.AfterFunc(brief/2, func() { // most handlers return before, and cost no goroutine
		for s := (standstill{}); interrupted.Load() == nil && ctx.Err() == nil; {
			a := allowance{slack: time.Duration(w.slack.Load()), credit: w.Credit.hold(), limit: limit}
			if doubted && !w.certain() {
				a.slack, a.credit = max(a.slack, patience), max(a.credit, patience)
			}
			s = w.look(ctx, pool, handler.Label, s.lasted, a)
			if s.lasted > 0 {
				stood.Store(true)
			}
			if (s.place != absent || s.expired) && interrupted.CompareAndSwap(nil, new(s)) {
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
	waited := s.place == own || s.place == started && w.find(handler.Label, 0, true).place == absent && ctx.Err() == nil
	w.Credit.deduct(s.lasted)
	if s.overdrawn && !waited && ctx.Err() == nil { // the handler has returned without its goroutine
		w.Credit.raise(min(2*s.lasted, patience))
	} else if s.overdrawn || waited && !w.Harmless(ctx, tx) {
		w.slack.Store(0)
		if s.lasted >= patience {
			w.proven.Store(time.Now().Unix())
		}
		w.remember(handler.Message, r)
		return errStuck
	}
	if s.place != absent { // the next handlers will be in the queue as long
		w.slack.Store(int64(2 * s.lasted))
	}
	r.limit = max(2*s.lasted, limit)
	w.remember(handler.Message, r)
	return errStuck
}

// allowance is how long the pool may stand still beside a handler.
type allowance struct {
	slack  time.Duration // if the handler is in the queue, and somebody may wait for a lock
	credit time.Duration // if the handler and the application are in the queue
	limit  time.Duration // in any case
}

// standstill is a time in which a full pool had no connection for its waiters.
type standstill struct {
	lasted    time.Duration
	place     place // of the handler among them, once its slack or credit is used up
	overdrawn bool  // it is the credit
	expired   bool  // the limit is used up, and somebody waits
}

// returned says that it is too late to interrupt a handler.
var returned standstill

// look watches the pool for a moment, and returns the standstill that has lasted so far, or the zero value if the pool
// has moved. A standstill begins with a waiter, and goes on while those who try again have left the queue.
func (w *Watch[Tx]) look(ctx context.Context, pool Pool, label string, lasted time.Duration, a allowance) (s standstill) {
	if u := pool.Usage(); u.InUse < u.Size || lasted == 0 && pool.Waiting() == 0 || !pool.StandsStill(ctx, brief) {
		_ = lifecycle.Sleep(ctx, brief/2)
		return s
	}
	if s.lasted = lasted + brief; s.lasted < min(a.slack, a.credit, a.limit) || pool.Waiting() == 0 {
		return s
	}
	s.expired = s.lasted >= a.limit
	found := w.find(label, s.lasted, s.expired)
	s.overdrawn = found.place != absent && found.queued && s.lasted >= a.credit
	if s.overdrawn || found.locked && s.lasted >= min(a.slack, a.limit) {
		s.place = found.place
	}
	return s
}
