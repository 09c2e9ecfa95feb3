package perpool

import (
	"context"
	"database/sql"
	"reflect"
	"sync"
	"sync/atomic"
	"time"
)

// Pool is the application's pool of connections.
type Pool interface {
	Usage() Usage
	// Waiting returns how many callers wait for a connection at this moment, or Unknown.
	Waiting() int
	// StandsStill reports whether a full pool fails its waiters during the next d. It returns false when
	// ctx ends.
	StandsStill(ctx context.Context, d time.Duration) bool
}

// Usage is the state of a pool.
type Usage struct {
	Size, InUse int // connections; Size is 0 if the pool is unbounded
}

// Unknown is the length of a queue that cannot be read. No pool publishes that length, and another version of its
// library may have other private fields. The number exceeds every real one, so the application keeps its priority.
const Unknown = 1 << 29

// SQL is a Pool of database/sql.
type SQL struct{ DB *sql.DB }

// probes counts the calls of StandsStill on each pool.
var probes Map[sql.DB, atomic.Int64]

// Usage implements Pool.
func (p SQL) Usage() Usage {
	s := p.DB.Stats()
	return Usage{Size: s.MaxOpenConnections, InUse: s.InUse}
}

// Waiting implements Pool. It leaves out StandsStill, whose calls come and go too fast to be matched with a profile.
func (p SQL) Waiting() int {
	db, probing := reflect.ValueOf(p.DB), probes.Share(p.DB, new(atomic.Int64))
	mu, requests := Pointer[sync.Mutex](Field(db, "mu")), Field(db, "connRequests", "s")
	if mu == nil || requests.Kind() != reflect.Slice {
		return Unknown
	}
	mu.Lock()
	defer mu.Unlock()
	return max(requests.Len()-int(probing.Load()), 0)
}

// StandsStill implements Pool. The statistics of database/sql do not tell a waiter that got a connection from one
// that gave up. So it waits for a connection itself.
func (p SQL) StandsStill(ctx context.Context, d time.Duration) bool {
	probing := probes.Share(p.DB, new(atomic.Int64))
	probing.Add(1)
	defer probing.Add(-1)
	waiting, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	conn, err := p.DB.Conn(waiting)
	if err == nil {
		_ = conn.Close() // it is unused
		return false
	}
	return waiting.Err() != nil && ctx.Err() == nil
}
