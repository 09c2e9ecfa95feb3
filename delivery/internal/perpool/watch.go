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

	// For recovery after a deadlock, handlers begin one after another, and only while the pool has room. The
	// requests that have piled up would otherwise fill it and deadlock the next handler too.
	recovery = 5 * time.Second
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

	longer     sync.Map                  // the factor of the patience, by the id of a message whose handler last gave way
	deadlocked atomic.Pointer[time.Time] // when a handler last was; nil: never
	single     chan struct{}             // holds a value while a handler keeps the next from beginning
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
	if w.deadlockedWithin(recovery) {
		defer w.admit(ctx, pool)()
	}
	patience, factor := w.patience, time.Duration(1)
	if w.deadlockedWithin(memory) {
		patience = brief
	}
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
		first := pool.Usage()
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
			w.deadlocked.Store(new(time.Now()))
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

func (w *Watch[Tx]) deadlockedWithin(d time.Duration) bool {
	last := w.deadlocked.Load()
	return last != nil && time.Since(*last) < d
}

// admit waits until the handler before has ended, and the pool has one connection for a transaction and one for
// its reads. The caller calls leave after the transaction.
func (w *Watch[Tx]) admit(ctx context.Context, pool Pool) (leave func()) {
	ctx, cancel := context.WithTimeout(ctx, maxDelay)
	defer cancel()
	select {
	case w.single <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	for u := pool.Usage(); u.Size-u.InUse < 2 && lifecycle.Sleep(ctx, brief/Looks) == nil; {
		u = pool.Usage()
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
