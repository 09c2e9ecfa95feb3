package perpool

import (
	"context"
	"database/sql"
	"time"
)

// Pool is the application's pool of connections.
type Pool interface {
	Usage() Usage
	// StandsStill reports whether a full pool has no connection for its waiters during the next d. It returns
	// false when ctx ends.
	StandsStill(ctx context.Context, d time.Duration) bool
}

// Usage is the state of a pool.
type Usage struct {
	Size, InUse int           // connections; Size is 0 if the pool is unbounded
	Waits       int64         // callers that have begun to wait for a connection, or Unknown
	Left        int64         // changes when one of them gives up, and perhaps when one gets a connection
	Waited      time.Duration // in total, by those who have got one at least
}

// hasRoom reports whether one connection is free for a handler's transaction, and one for its reads.
func (u Usage) hasRoom() bool { return u.Size-u.InUse >= 2 }

// Unknown is Usage.Waits of a pool that does not count them.
const Unknown = -1

// SQL is a Pool of database/sql.
type SQL struct{ DB *sql.DB }

// Usage implements Pool.
func (p SQL) Usage() Usage {
	s := p.DB.Stats()
	return Usage{Size: s.MaxOpenConnections, InUse: s.InUse, Waits: s.WaitCount, Left: int64(s.WaitDuration), Waited: s.WaitDuration}
}

// starvation is how long a caller must get no connection to conclude that nobody does.
const starvation = time.Second

// StandsStill implements Pool. The statistics of database/sql do not tell a waiter that got a connection from one
// that gave up. So it waits for a connection itself, and for longer than d if other waiters leave meanwhile.
func (p SQL) StandsStill(ctx context.Context, d time.Duration) bool {
	waiting, cancel := context.WithTimeout(ctx, max(d, starvation))
	defer cancel()
	left := p.Usage().Left
	defer time.AfterFunc(d, func() {
		if p.Usage().Left == left {
			cancel()
		}
	}).Stop()
	conn, err := p.DB.Conn(waiting)
	if err == nil {
		_ = conn.Close() // it is unused
		return false
	}
	return waiting.Err() != nil && ctx.Err() == nil
}
