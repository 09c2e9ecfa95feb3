package postgres

import (
	"context"
	"database/sql"
	"math"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

const (
	// countTimeout is how long countConnections waits for one more connection, while it holds all that it has got.
	countTimeout = time.Second

	// A count that finds too few connections is repeated, because the application may have been using the others.
	// Each count blocks a small pool for countTimeout, so the delays grow steeply.
	firstRecountDelay  = time.Minute
	recountDelayFactor = 10
)

// handlerSlots is a semaphore for the transactions in which handlers run, sized so that they leave one connection of
// their pool free. Handlers that held all connections, and read through the pool, would wait for each other until
// their Timeout.
//
// Slots are added when a handler finds none free, because the application may limit its pool after NewSQL, and
// further Deliveries may start on the pool at any time.
type handlerSlots struct {
	free      chan struct{} // holds a value for each free slot
	connected atomic.Int64  // transactions that have a slot and a connection

	mayAdd       chan struct{} // holds a value while slots may be added; its receiver owns the fields below
	total        int           // slots, free or in use
	recountDelay time.Duration // follows the next count that finds too few connections
}

var (
	slotsByPgxPool perpool.Map[pgxpool.Pool, handlerSlots]
	slotsBySQLPool perpool.Map[sql.DB, handlerSlots]
)

func newHandlerSlots() *handlerSlots {
	s := &handlerSlots{
		free: make(chan struct{}, math.MaxInt32), mayAdd: make(chan struct{}, 1), recountDelay: firstRecountDelay,
	}
	s.mayAdd <- struct{}{}
	return s
}

// acquire waits for a slot. workers is the number of workers of the handler's Delivery.
func (s *handlerSlots) acquire(ctx context.Context, pool perpool.Pool, workers int) error {
	for {
		select {
		case <-s.free:
			return nil
		default:
		}
		select {
		case <-s.free:
			return nil
		case <-s.mayAdd:
			s.add(ctx, pool, max(workers, 1))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *handlerSlots) release() { s.free <- struct{}{} }

// add adds up to n slots, as far as the pool has a connection for each slot and one more. Even the smallest pool gets
// one slot. If the pool has too few connections for all n, add may run again only after s.recountDelay.
func (s *handlerSlots) add(ctx context.Context, pool perpool.Pool, n int) {
	wanted := s.total + n + 1
	found := wanted
	if db, ok := pool.(perpool.SQL); ok && db.HidesSize() {
		found = s.countConnections(ctx, db.DB, wanted)
	} else if size := pool.Size(); size > 0 {
		found = min(size, wanted)
	}
	for ; s.total < max(found-1, 1); s.total++ {
		s.free <- struct{}{}
	}
	if found >= wanted {
		s.mayAdd <- struct{}{}
		return
	}
	delay := s.recountDelay
	s.recountDelay *= recountDelayFactor
	time.AfterFunc(delay, func() { s.mayAdd <- struct{}{} })
}

// countConnections takes connections from db until it and the running handlers together hold enough, or db gives no
// more. It returns the most that they held at once, up to enough.
func (s *handlerSlots) countConnections(ctx context.Context, db *sql.DB, enough int) (most int) {
	for taken := 1; most < enough; taken++ {
		connCtx, cancel := context.WithTimeout(ctx, countTimeout)
		conn, err := db.Conn(connCtx)
		cancel()
		if err != nil {
			break
		}
		defer conn.Close()
		most = max(most, taken+int(s.connected.Load()))
	}
	return min(most, enough)
}
