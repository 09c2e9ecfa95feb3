package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

// underlyingPool is a driver with its own pool. The channel holds a value for each connection in use.
type underlyingPool chan struct{}

type pooledConn struct {
	driver.Conn
	pool underlyingPool
}

func (p underlyingPool) Connect(ctx context.Context) (driver.Conn, error) {
	select {
	case p <- struct{}{}:
		return pooledConn{pool: p}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (underlyingPool) Driver() driver.Driver { return nil }

func (c pooledConn) Close() error {
	<-c.pool
	return nil
}

// startHandlers starts up to n handlers of a Delivery with four workers, and returns how many have started. Each takes
// a slot from s, the semaphore that limits concurrent handlers, and then a connection.
func startHandlers(t *testing.T, s *handlerSlots, db *sql.DB, n int) (started int) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for ; started < n && s.acquire(ctx, perpool.SQL{DB: db, MayBeStacked: true}, 4) == nil; started++ {
		conn, err := db.Conn(ctx)
		if err != nil {
			t.Fatalf("a slot without a connection: %v", err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		s.connected.Add(1)
	}
	return started
}

func openOn(t *testing.T, pool underlyingPool) *sql.DB {
	db := sql.OpenDB(pool)
	db.SetMaxIdleConns(0)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func TestSlots(t *testing.T) {
	for name, c := range map[string]struct{ pool, maxOpen, handlers, want int }{
		"one connection":             {pool: 1, handlers: 4, want: 1},
		"defaults of both libraries": {pool: 4, handlers: 4, want: 3},
		"just enough":                {pool: 5, handlers: 4, want: 4},
		"two Deliveries":             {pool: 7, handlers: 8, want: 6},
		"roomy for three Deliveries": {pool: 13, handlers: 12, want: 12},
		"stated size":                {pool: 100, maxOpen: 7, handlers: 12, want: 6},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := openOn(t, make(underlyingPool, c.pool))
				db.SetMaxOpenConns(c.maxOpen)
				if started := startHandlers(t, newHandlerSlots(), db, c.handlers); started != c.want {
					t.Errorf("%d handlers run, want %d", started, c.want)
				}
			})
		})
	}
}

// Connections that the application held while the pool was first counted become slots at the next count.
func TestSlotsAreCountedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := make(underlyingPool, 5)
		s, db := newHandlerSlots(), openOn(t, pool)
		for range 3 {
			pool <- struct{}{}
		}
		first := startHandlers(t, s, db, 4)
		for range 3 {
			<-pool
		}
		early := startHandlers(t, s, db, 3)
		time.Sleep(firstRecountDelay)
		if later := startHandlers(t, s, db, 4); first != 1 || early != 0 || later != 3 {
			t.Errorf("%d handlers got a slot, then %d, and %d after the pause; want 1, 0 and 3", first, early, later)
		}
	})
}

// A sql.DB that keeps idle connections is assumed to have no underlying pool. If it is unbounded, no connections are
// opened to count them.
func TestUnboundedPoolIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opened := make(underlyingPool, 100)
		db := sql.OpenDB(opened)
		defer db.Close()
		if err := db.PingContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		s := newHandlerSlots()
		for range 50 {
			if err := s.acquire(t.Context(), perpool.SQL{DB: db, MayBeStacked: true}, 4); err != nil {
				t.Fatal(err)
			}
		}
		if len(opened) != 1 {
			t.Errorf("%d connections are open, want the one that was", len(opened))
		}
	})
}
