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
	// countTime is how long a count waits for one more connection. Meanwhile it has all that the pool could give.
	countTime = time.Second

	// A count that finds too few connections is repeated, because the application may have been using the others.
	// It blocks a small pool for countTime, so the pauses grow steeply.
	firstCountPause  = time.Minute
	countPauseFactor = 10
)

// seats bound the transactions in which handlers run, so that they leave one connection of their pool free.
// Handlers that had all of them, and read through the pool, would wait for each other until their Timeout.
//
// Seats are added when a handler finds none free: the application may bound its pool after NewSQL, and
// further Deliveries may start on it at any time.
type seats struct {
	free      chan struct{} // holds a value for each free seat
	connected atomic.Int64  // seated transactions that have their connection

	mayAdd chan struct{} // holds a value while seats may be added; its receiver owns the fields below
	total  int
	pause  time.Duration // after the next count that finds too few connections
}

var (
	seatsOfPgx perpool.Map[pgxpool.Pool, seats]
	seatsOfSQL perpool.Map[sql.DB, seats]
)

func newSeats() *seats {
	s := &seats{free: make(chan struct{}, math.MaxInt32), mayAdd: make(chan struct{}, 1), pause: firstCountPause}
	s.mayAdd <- struct{}{}
	return s
}

// take waits for a seat for a handler whose Delivery has so many workers.
func (s *seats) take(ctx context.Context, pool perpool.Pool, workers int) error {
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

func (s *seats) leave() { s.free <- struct{}{} }

// add adds up to n seats, as far as the pool has connections for them and one more.
func (s *seats) add(ctx context.Context, pool perpool.Pool, n int) {
	wanted := s.total + n + 1
	found := wanted
	if db, ok := pool.(perpool.SQL); ok && db.HidesSize() {
		found = s.count(ctx, db.DB, wanted)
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
	pause := s.pause
	s.pause *= countPauseFactor
	time.AfterFunc(pause, func() { s.mayAdd <- struct{}{} })
}

// count takes connections until it and the running handlers have enough at once, or db gives no more. It returns
// the most that they had.
func (s *seats) count(ctx context.Context, db *sql.DB, enough int) (most int) {
	for taken := 1; most < enough; taken++ {
		limited, cancel := context.WithTimeout(ctx, countTime)
		conn, err := db.Conn(limited)
		cancel()
		if err != nil {
			break
		}
		defer conn.Close()
		most = max(most, taken+int(s.connected.Load()))
	}
	return min(most, enough)
}
