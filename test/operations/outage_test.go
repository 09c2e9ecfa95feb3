package operations

import (
	"context"
	"errors"
	"sync"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/sqlite"
)

var errOutage = errors.New("the database is away")

// An outage makes a database unavailable for a while. The zero value means no outage.
type outage struct {
	mu    sync.Mutex
	ended chan struct{} // closed when the outage ends; nil if there is none
	op    operation     // opBlock, opFail or opFailInserts
}

func (o *outage) begin(op operation) (end func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended, o.op = make(chan struct{}), op
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		close(o.ended)
		o.ended = nil
	}
}

// admit returns nil when a call may go on to the database.
func (o *outage) admit(ctx context.Context, isInsert bool) error {
	o.mu.Lock()
	ended, op := o.ended, o.op
	o.mu.Unlock()
	switch {
	case ended == nil, op == opFailInserts && !isInsert:
		return nil
	case op != opBlock:
		return errOutage
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// unreliableArchive is a SQLite archive with outages.
type unreliableArchive struct {
	*sqlite.Database
	outage *outage
}

func (u unreliableArchive) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	if err := u.outage.admit(ctx, true); err != nil {
		return nil, err
	}
	return u.Database.Insert(ctx, rows)
}

func (u unreliableArchive) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	if err := u.outage.admit(ctx, false); err != nil {
		return nil, err
	}
	return u.Database.Select(ctx, s)
}
