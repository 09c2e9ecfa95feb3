package nodriver

import (
	"context"
	"database/sql"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// SQLite has no queue for its write lock. A writer that finds the lock taken sleeps and tries again, at growing
// intervals. If this package ran its transactions back to back, the application's writers would never get the lock.
// They may be in any pool or process, so there is no way to see that they are waiting.
//
// This package's transactions therefore take turns, and run in bursts. After each burst comes a pause, in which the
// lock stays free long enough for every writer that began to wait during the burst to try again.
const (
	// maxBurstDuration is how long transactions may hold the lock between two pauses. A single one may take longer.
	maxBurstDuration = 50 * time.Millisecond

	// maxAcceptBurstDuration replaces maxBurstDuration for Accept, while no connection of the pool is in use.
	maxAcceptBurstDuration = 3 * time.Second

	// maxPauses is how many pauses may follow each other while the application writes during each. The limit leaves
	// about a third of the time to this package's transactions.
	maxPauses = 4

	// fullPoolPause is how long the lock stays free after a handler was rolled back because the pool was full. By then
	// the application's writers have waited for half of their busy timeout. They would time out if a second handler
	// blocked them for as long.
	fullPoolPause = time.Second

	wakeUpMargin = 2 * time.Millisecond // time for a writer to take the lock after its sleep
)

// busyDelaysMillis are the successive sleeps of SQLite's busy handler. The last one is repeated.
var busyDelaysMillis = [...]time.Duration{1, 2, 5, 10, 15, 20, 25, 25, 25, 50, 50, 100}

// busyRetryDelay returns how long the lock must stay free for a blocked writer to wake up and take it. waited is the
// longest that the writer can have been blocked so far.
func busyRetryDelay(waited time.Duration) (delay time.Duration) {
	for _, delay = range busyDelaysMillis {
		waited -= delay * time.Millisecond
		if waited < 0 {
			break
		}
	}
	return delay*time.Millisecond + wakeUpMargin
}

// priority orders the transactions that wait for their turn.
type priority bool

const (
	normalPriority priority = false // every transaction but that of Accept
	acceptPriority priority = true  // Accept, whose caller is waiting
)

// turns makes this package's transactions on one pool run one at a time. The one that may run "has the turn".
type turns struct {
	// normalGate admits one transaction of normalPriority at a time to wait for the turn or to have it. Accept skips
	// the gate, and so overtakes the transactions that wait there.
	normalGate chan struct{}
	turn       chan lockUsage // holds a token while the turn is free; the token records the recent use of the lock
}

var turnsByPool perpool.Map[sql.DB, turns]

func turnsOf(db *sql.DB) *turns {
	t := &turns{normalGate: make(chan struct{}, 1), turn: make(chan lockUsage, 1)}
	t.turn <- lockUsage{}
	return turnsByPool.Share(db, t)
}

// lockUsage records how long this package's transactions have held the write lock.
type lockUsage struct {
	burst        time.Duration // time that the lock was held since the last pause, minus the time it was free
	lastDuration time.Duration // how long the last transaction held the lock
	lastEnd      time.Time     // when the last transaction ended
}

// takeTurn waits until no other transaction of this package is running on the pool. If the current burst has lasted
// long enough, it then pauses for the application's writers. When its transaction has ended, the caller must call
// endTurn with the time at which it got the write lock.
func (d *Database) takeTurn(ctx context.Context, p priority) (endTurn func(lockedAt time.Time), err error) {
	leaveGate := func() {}
	if p == normalPriority {
		select {
		case d.turns.normalGate <- struct{}{}:
			leaveGate = func() { <-d.turns.normalGate }
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	var usage lockUsage
	select {
	case usage = <-d.turns.turn:
	case <-ctx.Done():
		leaveGate()
		return nil, ctx.Err()
	}
	maxBurst := maxBurstDuration
	if p == acceptPriority && d.db.Stats().InUse == 0 {
		maxBurst = maxAcceptBurstDuration
	}
	freeFor := time.Since(usage.lastEnd)
	neededPause := busyRetryDelay(usage.burst)
	switch {
	case freeFor >= neededPause: // the lock has been free for a whole pause anyway
		usage.burst = 0
	case usage.burst+usage.lastDuration <= maxBurst: // the next transaction probably takes as long as the last
		usage.burst = max(usage.burst-freeFor, 0)
	default:
		if err := d.yieldLock(ctx, neededPause-freeFor); err != nil {
			d.turns.turn <- usage
			leaveGate()
			return nil, err
		}
		usage.burst = 0
	}
	return func(lockedAt time.Time) {
		usage.lastEnd = time.Now()
		usage.lastDuration = usage.lastEnd.Sub(lockedAt)
		usage.burst += usage.lastDuration
		d.turns.turn <- usage
		leaveGate()
	}, nil
}

// yieldLock leaves the write lock free for the duration pause, and pauses again if others have committed meanwhile.
// Several writers may be waiting, and those that wake up while one of them has the lock need another chance.
func (d *Database) yieldLock(ctx context.Context, pause time.Duration) error {
	if s := d.db.Stats(); s.MaxOpenConnections > 0 && s.InUse+1 >= s.MaxOpenConnections {
		// Detecting commits would take the pool's last free connection, which the application may need.
		return lifecycle.Sleep(ctx, pause)
	}
	conn, err := d.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	dataVersion := func() (v int64) { // changes when another connection commits
		_ = conn.QueryRowContext(ctx, "PRAGMA data_version").Scan(&v) // on an error, the next transaction fails too
		return v
	}
	before := dataVersion()
	for range maxPauses {
		if err := lifecycle.Sleep(ctx, pause); err != nil {
			return err
		}
		after := dataVersion()
		if after == before {
			break
		}
		before = after
		pause = busyRetryDelay(2 * maxBurstDuration)
	}
	return nil
}
