package perpool

import (
	"context"
	"database/sql"
	"time"
)

// Pool is the application's pool of connections.
type Pool interface {
	Usage() Usage
	// StandsStill reports whether a full pool fails its waiters during the next d. It returns false when
	// ctx ends.
	StandsStill(ctx context.Context, d time.Duration) bool
}

// Usage is the state of a pool.
type Usage struct {
	Size, InUse int   // connections; Size is 0 if the pool is unbounded
	Waits       int64 // callers that have begun to wait for a connection, or Unknown
}

// Unknown is Usage.Waits of a pool that does not count them.
const Unknown = -1

// SQL is a Pool of database/sql.
type SQL struct{ DB *sql.DB }

// Usage implements Pool.
func (p SQL) Usage() Usage {
	s := p.DB.Stats()
	return Usage{Size: s.MaxOpenConnections, InUse: s.InUse, Waits: s.WaitCount}
}

// StandsStill implements Pool. The statistics of database/sql do not tell a waiter that got a connection from one
// that gave up. So it waits for a connection itself.
func (p SQL) StandsStill(ctx context.Context, d time.Duration) bool {
	waiting, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	conn, err := p.DB.Conn(waiting)
	if err == nil {
		_ = conn.Close() // it is unused
		return false
	}
	return waiting.Err() != nil && ctx.Err() == nil
}
