package postgres

import (
	"context"
	"database/sql"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

// seats bound the transactions in which handlers run, so that they leave one connection of their pool free.
// Handlers that had all of them, and read through the pool, would wait for each other until their Timeout.
type seats struct {
	counted sync.Once
	taken   chan struct{} // nil if the pool is unbounded
}

var (
	seatsOfPgx perpool.Map[pgxpool.Pool, seats]
	seatsOfSQL perpool.Map[sql.DB, seats]
)

// transactSeated is client.transact for write that may use the pool. It calls o when it has a seat.
func (d *store[Tx]) transactSeated(ctx context.Context, o func() opening, write func(Tx) error) error {
	s := d.seats
	s.counted.Do(func() { // not in NewSQL: the application may bound its pool afterwards
		if size := d.client.size(); size > 0 {
			s.taken = make(chan struct{}, max(size-1, 1))
		}
	})
	if s.taken != nil {
		select {
		case s.taken <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		leave := sync.OnceFunc(func() { <-s.taken })
		defer leave()
		defer context.AfterFunc(ctx, leave)() // write may never return
	}
	return d.client.transact(ctx, o(), write)
}
