package operations

import (
	"context"
	"errors"
	"sync"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/sqlite"
)

var errOutage = errors.New("the database is away")

// An outage makes a database unavailable for a while. The zero value is none.
type outage struct {
	mu    sync.Mutex
	over  chan struct{} // nil: the database is there
	fails bool          // calls fail at once; otherwise they wait
}

func (o *outage) begin(fails bool) (end func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.over, o.fails = make(chan struct{}), fails
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		close(o.over)
		o.over = nil
	}
}

// pass returns nil when a call may go on to the database.
func (o *outage) pass(ctx context.Context) error {
	o.mu.Lock()
	over, fails := o.over, o.fails
	o.mu.Unlock()
	switch {
	case over == nil:
		return nil
	case fails:
		return errOutage
	}
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// unreliable is a SQLite archive with outages.
type unreliable struct {
	*sqlite.Database
	outage *outage
}

func (u unreliable) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	if err := u.outage.pass(ctx); err != nil {
		return nil, err
	}
	return u.Database.Insert(ctx, rows)
}

func (u unreliable) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	if err := u.outage.pass(ctx); err != nil {
		return nil, err
	}
	return u.Database.Select(ctx, s)
}
