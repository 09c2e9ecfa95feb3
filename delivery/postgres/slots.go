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
	// connWaitTimeout is how long countConnections waits for the next connection. It keeps the earlier ones meanwhile.
	connWaitTimeout = time.Second

	// If the pool has too few connections, they are counted again later, because the application may have been using
	// some. Each call of countConnections blocks a small pool for connWaitTimeout, so the delays grow steeply.
	firstRecountDelay  = time.Minute
	recountDelayFactor = 10
)

// handlerSlots is a semaphore for the transactions in which handlers run. It has fewer slots than the pool has
// connections, so that one connection stays free. Otherwise handlers that also read through the pool could take all
// connections, and then wait for another one until delivery.Options.Timeout.
//
// The semaphore starts empty, and grows when a handler finds no free slot. Its size cannot be fixed in advance: the
// application may limit its pool after calling NewSQL, and may start further Deliveries on the pool at any time.
type handlerSlots struct {
	free      chan struct{} // holds a value for each free slot
	connected atomic.Int64  // transactions that have a slot and a connection

	addPermit    chan struct{} // holds a token while add may be called; whoever takes it owns the fields below
	total        int           // slots, free or in use
	recountDelay time.Duration // how long add withholds the token the next time it finds too few connections
}

var (
	slotsByPgxPool perpool.Map[pgxpool.Pool, handlerSlots]
	slotsBySQLPool perpool.Map[sql.DB, handlerSlots]
)

func newHandlerSlots() *handlerSlots {
	s := &handlerSlots{
		free: make(chan struct{}, math.MaxInt32), addPermit: make(chan struct{}, 1), recountDelay: firstRecountDelay,
	}
	s.addPermit <- struct{}{}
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
		case <-s.addPermit:
			s.add(ctx, pool, max(workers, 1))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *handlerSlots) release() { s.free <- struct{}{} }

// add adds up to n slots, but keeps the total below the number of the pool's connections. A pool with a single
// connection still gets one slot. The caller has taken the token from s.addPermit, and add puts it back: at once if
// all n slots fit, and otherwise after s.recountDelay.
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
		s.addPermit <- struct{}{}
		return
	}
	delay := s.recountDelay
	s.recountDelay *= recountDelayFactor
	time.AfterFunc(delay, func() { s.addPermit <- struct{}{} })
}

// countConnections finds out how many connections db can supply, up to wanted, by taking one after another until it
// gets no more. The connections of running handlers count too. It returns the largest number that was held at once.
func (s *handlerSlots) countConnections(ctx context.Context, db *sql.DB, wanted int) (maxHeld int) {
	for taken := 1; maxHeld < wanted; taken++ {
		connCtx, cancel := context.WithTimeout(ctx, connWaitTimeout)
		conn, err := db.Conn(connCtx)
		cancel()
		if err != nil {
			break
		}
		defer conn.Close()
		maxHeld = max(maxHeld, taken+int(s.connected.Load()))
	}
	return min(maxHeld, wanted)
}
