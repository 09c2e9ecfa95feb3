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

// Looks is how often a Watch looks at its pool within its patience.
const Looks = 4

const (
	// reaction is how long an interrupted handler may take to return before its transaction is rolled back.
	reaction = 100 * time.Millisecond

	// Where handlers have deadlocked once, they will again, and the application stands still each time. So the
	// patience is brief until memory has passed without a deadlock.
	brief  = 20 * time.Millisecond
	memory = 10 * time.Minute

	// A deadlock also ends when the writers time out, and the next ones renew it. The pool then moves, so no handler
	// is interrupted. It is congested if a handler and the waiters beside it took so long, and it still has no room.
	congestion = 100 * time.Millisecond

	// For recovery after a deadlock or congestion, handlers begin one after another, and only while the pool has
	// room. The requests that have piled up would otherwise fill it and deadlock the next handler too.
	recovery = 5 * time.Second
	relapse  = time.Minute            // replaces recovery if the last one has only just ended
	headway  = 200 * time.Millisecond // after which a slow handler lets the next one begin
	maxDelay = time.Second            // after which a handler begins in any case
)

var errStuck = fmt.Errorf("%w: all connections of the pool are in use, and none has become free", delivery.ErrGaveWay)

// Watch ends deadlocks that the database cannot see. The application's writers keep their connections while they
// wait for a handler's lock. If they fill a bounded pool, a handler that waits for a connection is deadlocked with
// them, so its transaction gives way.
//
// A pool does not tell who waits, and the handler may only be slow. That shows when it is interrupted: a deadlocked
// handler leaves the pool's queue. One that does not gets twice the time for the same message.
type Watch[Tx any] struct {
	pool     func() Pool
	patience time.Duration

	longer sync.Map      // the factor of the patience, by the id of a message whose handler last gave way
	single chan struct{} // holds a value while a handler keeps the next from beginning

	mu        sync.Mutex
	recovered time.Time // when the recovery ends
	forgotten time.Time // when the patience is no longer brief
}

// NewWatch returns a Watch that lets a pool stand still for patience before a handler gives way for the first time.
func NewWatch[Tx any](pool func() Pool, patience time.Duration) *Watch[Tx] {
	return &Watch[Tx]{pool: pool, patience: patience, single: make(chan struct{}, 1)}
}

// Transact runs write in transact, and watches the pool meanwhile if ctx is that of a handler's transaction.
func (w *Watch[Tx]) Transact(ctx context.Context, transact func(context.Context, func(Tx) error) error, write func(Tx) error) error {
	handler, ok := handling.Of(ctx)
	pool := w.pool()
	if !ok || pool.Usage().Size < 2 { // unbounded, or no handler can ever read through it
		return transact(ctx, write)
	}
	recovering, patience := w.state()
	if recovering {
		defer w.admit(ctx, pool)()
	}
	factor := time.Duration(1)
	if longer, ok := w.longer.Load(handler.Message); ok {
		factor = longer.(time.Duration)
	}
	patience *= factor

	ctx, rollBack := context.WithCancel(ctx)
	defer rollBack()
	var interrupted atomic.Pointer[Usage] // the pool just before
	waited := false
	err := transact(ctx, func(tx Tx) error {
		writing, stop := context.WithCancel(ctx) // a commit needs no other connection
		defer stop()
		w.longer.Delete(handler.Message)
		first, began := pool.Usage(), time.Now()
		defer time.AfterFunc(patience/Looks, func() { // most handlers return before, and cost no goroutine
			if !stuck(writing, pool, first, patience) {
				return
			}
			interrupted.Store(new(pool.Usage()))
			handler.Interrupt(errStuck)
			if lifecycle.Sleep(writing, reaction) == nil {
				rollBack()
			}
		}).Stop()
		err := write(tx)
		if before := interrupted.Load(); before != nil && ctx.Err() == nil && pool.Usage().Left != before.Left {
			waited = true
			w.note(true)
		}
		if time.Since(began) > congestion {
			if u := pool.Usage(); !u.hasRoom() && u.Waited-first.Waited > congestion {
				w.note(false)
			}
		}
		return err
	})
	if err == nil || interrupted.Load() == nil {
		return err
	}
	if !waited {
		factor *= 2
	}
	w.longer.Store(handler.Message, factor)
	return errStuck
}

// state returns how the next handler is treated.
func (w *Watch[Tx]) state() (recovering bool, patience time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, patience := time.Now(), w.patience
	if now.Before(w.forgotten) {
		patience = brief
	}
	return now.Before(w.recovered), patience
}

// note begins or extends the recovery from a deadlock, or else from congestion.
func (w *Watch[Tx]) note(deadlock bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	switch since := now.Sub(w.recovered); {
	case since >= 0 && since < recovery:
		w.recovered = now.Add(relapse)
	case since > -recovery:
		w.recovered = now.Add(recovery)
	}
	if deadlock {
		w.forgotten = now.Add(memory)
	}
}

// admit waits until the handler before has ended, and the pool has room. The caller calls leave after its
// transaction.
func (w *Watch[Tx]) admit(ctx context.Context, pool Pool) (leave func()) {
	ctx, cancel := context.WithTimeout(ctx, maxDelay)
	defer cancel()
	select {
	case w.single <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	for !pool.Usage().hasRoom() && lifecycle.Sleep(ctx, brief/Looks) == nil {
	}
	leave = sync.OnceFunc(func() { <-w.single })
	time.AfterFunc(headway, leave)
	return leave
}

// stuck waits until callers have begun to wait for a connection since first, and the pool has stood still for a
// time. It returns false when ctx ends.
func stuck(ctx context.Context, pool Pool, first Usage, patience time.Duration) bool {
	for {
		u := pool.Usage()
		if u.InUse >= u.Size && (u.Waits == Unknown || u.Waits != first.Waits) && pool.StandsStill(ctx, patience) {
			return true
		}
		if lifecycle.Sleep(ctx, patience/Looks) != nil {
			return false
		}
	}
}
