package perpool

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// looks is how often a Watch looks at its pool within its patience.
const looks = 4

var errStuck = fmt.Errorf("%w: all connections of the pool are in use, and none has become free", delivery.ErrGaveWay)

// Usage is the state of a pool.
type Usage struct {
	Size, InUse int   // connections; Size is 0 if the pool is unbounded
	Waits       int64 // callers that have begun to wait for a connection, or Unknown
	Served      int64 // changes when one of them gets a connection
}

// Unknown is Usage.Waits of a pool that does not count them.
const Unknown = -1

// UsageOf returns the state of a pool of database/sql.
func UsageOf(db *sql.DB) Usage {
	s := db.Stats()
	return Usage{Size: s.MaxOpenConnections, InUse: s.InUse, Waits: s.WaitCount, Served: int64(s.WaitDuration)}
}

// Watch ends deadlocks that the database cannot see. The application's writers keep their connections while they
// wait for a handler's lock. If they fill a bounded pool, a handler that waits for a connection is deadlocked with
// them, so its transaction gives way.
//
// A pool does not tell who waits, and the handler may only be slow. It therefore gets twice the time whenever it
// has given way for the same message.
type Watch[Tx any] struct {
	Usage    func() Usage
	Patience time.Duration // how long the pool may stand still before a handler gives way for the first time

	longer sync.Map // the patience by the id of a message whose last transaction gave way
}

// Transact runs write in transact, and watches the pool meanwhile if ctx is that of a handler's transaction.
func (w *Watch[Tx]) Transact(ctx context.Context, transact func(context.Context, func(Tx) error) error, write func(Tx) error) error {
	handler, ok := handling.Of(ctx)
	if !ok || w.Usage().Size < 2 { // unbounded, or no handler can ever read through it
		return transact(ctx, write)
	}
	patience := w.Patience
	if longer, ok := w.longer.LoadAndDelete(handler.Message); ok {
		patience = longer.(time.Duration)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	err := transact(ctx, func(tx Tx) error {
		writing, stop := context.WithCancel(ctx) // a commit needs no other connection
		defer stop()
		go func(first Usage) {
			if w.standsStill(writing, first, patience) {
				end(errStuck)
				handler.Interrupt()
			}
		}(w.Usage())
		return write(tx)
	})
	if err != nil && context.Cause(ctx) == errStuck {
		w.longer.Store(handler.Message, 2*patience)
		return errStuck
	}
	return err
}

// standsStill waits until callers have begun to wait for a connection since first, and none has got one for a
// time. It returns false when ctx ends.
func (w *Watch[Tx]) standsStill(ctx context.Context, first Usage, patience time.Duration) bool {
	for last, still := first, 0; lifecycle.Sleep(ctx, patience/looks) == nil; {
		u := w.Usage()
		if u.InUse < u.Size || u.Served != last.Served || u.Waits != Unknown && u.Waits == first.Waits {
			still = 0
		} else if still++; still == looks {
			return true
		}
		last = u
	}
	return false
}
