package postgres

import (
	"container/list"
	"context"
	"database/sql"
	"reflect"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// harmlessSQL asks whether no session waits for a lock of this one. A handler may have changed the search path.
const harmlessSQL = `SELECT NOT EXISTS (SELECT FROM pg_catalog.pg_locks
	WHERE NOT granted AND pg_catalog.pg_backend_pid() = ANY (pg_catalog.pg_blocking_pids(pid)))`

func watchOf[Tx any](c client[Tx], s *seats) *perpool.Watch[Tx] {
	return &perpool.Watch[Tx]{Shared: &s.Shared, Pool: c.connections, Harmless: func(ctx context.Context, tx Tx) (harmless bool) {
		return c.query(ctx, tx, statement{sql: harmlessSQL, into: []any{&harmless}}) == nil && harmless
	}}
}

// pgxPool is a perpool.Pool of pgx.
type pgxPool struct{ pool *pgxpool.Pool }

func (p pgxPool) Usage() perpool.Usage {
	s := p.pool.Stat()
	return perpool.Usage{Size: int(s.MaxConns()), InUse: int(s.AcquiredConns() + s.ConstructingConns())}
}

func (p pgxPool) Waiting() int {
	semaphore := perpool.Field(reflect.ValueOf(p.pool), "p", "acquireSem")
	mu, waiters := perpool.Pointer[sync.Mutex](perpool.Field(semaphore, "mu")), perpool.Pointer[list.List](perpool.Field(semaphore, "waiters"))
	if mu == nil || waiters == nil {
		return perpool.Unknown
	}
	mu.Lock()
	defer mu.Unlock()
	return waiters.Len()
}

// StandsStill takes a pool whose waiters give up for one that stands still. It may move only because the writers
// that have its connections time out too.
func (p pgxPool) StandsStill(ctx context.Context, d time.Duration) bool {
	before := p.pool.Stat()
	if lifecycle.Sleep(ctx, d) != nil {
		return false
	}
	s := p.pool.Stat()
	return s.CanceledAcquireCount() != before.CanceledAcquireCount() ||
		s.AcquireCount() == before.AcquireCount() && s.AcquiredConns() == s.MaxConns()
}

// poolBelow returns the pool of a db that stdlib.OpenDBFromPool has made, and otherwise nil. Such a db calls itself
// unbounded, and only private fields lead to the pool that bounds it.
func poolBelow(db *sql.DB) *pgxpool.Pool {
	return perpool.Pointer[pgxpool.Pool](perpool.Field(reflect.ValueOf(db), "connector", "pool"))
}

// stacked is a pool of database/sql and the pool below it. Callers may wait in either.
type stacked struct {
	perpool.Pool // the one that runs out of connections first
	other        perpool.Pool
}

func (p stacked) Waiting() int { return p.Pool.Waiting() + p.other.Waiting() }

// seats bound the transactions in which handlers run, so that they leave one connection of their pool free.
// Handlers that had all of them, and read through the pool, would wait for each other until their Timeout.
type seats struct {
	counted sync.Once
	taken   chan struct{} // nil if the pool is unbounded
	perpool.Shared
}

var (
	seatsOfPgx perpool.Map[pgxpool.Pool, seats]
	seatsOfSQL perpool.Map[sql.DB, seats]
)

// transactSeated is client.transact for write that may use the pool. A handler's transaction waits for a seat
// before it calls o.
func (d *store[Tx]) transactSeated(ctx context.Context, o func() opening, write func(Tx) error) error {
	s := d.seats
	s.counted.Do(func() { // not in NewSQL: the application may bound its pool afterwards
		if size := d.client.connections().Usage().Size; size > 0 {
			s.taken = make(chan struct{}, max(size-1, 1))
		}
	})
	if _, handler := handling.Of(ctx); handler && s.taken != nil {
		select {
		case s.taken <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		leave := sync.OnceFunc(func() { <-s.taken })
		defer leave()
		defer context.AfterFunc(ctx, leave)() // write may never return
	}
	asked := time.Now()
	return d.client.transact(ctx, o(), func(tx Tx) error {
		s.Credit.Earn(asked)
		return write(tx)
	})
}
