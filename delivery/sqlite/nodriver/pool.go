package nodriver

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// poolPatience is how long a bounded pool may stand still before a handler gives way for the first time.
const poolPatience = 100 * time.Millisecond

var errPoolStuck = fmt.Errorf("%w: all connections of the pool are in use, and none has become free", delivery.ErrGaveWay)

// transactHandler is transact for write that may read through the pool. The application's writers keep their
// connections while they wait for the write lock. If they fill a bounded pool, a handler that has the lock and waits
// for a connection would be deadlocked with them, so its transaction gives way.
//
// A pool does not tell who waits, and the handler may only be slow. It therefore gets twice the time whenever it
// has given way for the same message. id is 0 for a transaction that is not of one message.
func (d *Database) transactHandler(ctx context.Context, id int64, write func(*sql.Tx) error) error {
	if d.db.Stats().MaxOpenConnections < 2 { // unbounded, or no handler can ever read through it
		return d.transact(ctx, write)
	}
	patience := poolPatience
	if longer, ok := d.patience.LoadAndDelete(id); ok {
		patience = longer.(time.Duration)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	err := d.transact(ctx, func(tx *sql.Tx) error {
		go d.watchPool(ctx, d.db.Stats(), patience, func() { end(errPoolStuck) })
		return write(tx)
	})
	if err != nil && context.Cause(ctx) == errPoolStuck {
		d.patience.Store(id, 2*patience)
		return errPoolStuck
	}
	return err
}

// watchPool calls stuck if callers have begun to wait for a connection since first, and none gets one for a time.
func (d *Database) watchPool(ctx context.Context, first sql.DBStats, patience time.Duration, stuck func()) {
	for last := first; lifecycle.Sleep(ctx, patience) == nil; {
		s := d.db.Stats()
		if s.InUse == s.MaxOpenConnections && s.WaitCount > first.WaitCount && s.WaitDuration == last.WaitDuration {
			stuck()
			return
		}
		last = s
	}
}
