package nodriver

import (
	"context"
	"database/sql"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// SQLite has no queue for its write lock. A writer that finds the lock taken sleeps and tries again, at growing
// intervals, so it never gets a lock that is taken again at once. The application's writers may be in any pool
// or process, and nothing shows that they wait. So this package's transactions queue among themselves, and run in
// bursts. After each burst they pause: the lock stays free until every writer that began to wait has tried again.
const (
	// maxBurstDuration is how long transactions may hold the lock between two pauses. A single one may take longer.
	maxBurstDuration = 50 * time.Millisecond

	// maxAcceptBurstDuration replaces maxBurstDuration for Accept, while nobody else uses the pool.
	maxAcceptBurstDuration = 3 * time.Second

	// maxPauses is how many pauses follow each other if the application writes during each. This leaves
	// about a third of the time to this package's transactions.
	maxPauses = 4

	// fullPoolPause is how long the lock stays free after a handler was rolled back because the pool was full. The
	// waiting writers have used half of their busy timeout by then, and would fail behind a second such handler.
	fullPoolPause = time.Second

	wakeUpMargin = 2 * time.Millisecond // time for a writer to take the lock after its sleep
)

// busyDelays are the milliseconds for which SQLite's busy handler sleeps. The last is repeated.
var busyDelays = [...]time.Duration{1, 2, 5, 10, 15, 20, 25, 25, 25, 50, 50, 100}

// busyRetryDelay returns the time within which a writer tries to get the lock again, if it has waited at most waited.
func busyRetryDelay(waited time.Duration) (delay time.Duration) {
	for _, delay = range busyDelays {
		if waited -= delay * time.Millisecond; waited < 0 {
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

// turns is the queue of all transactions of this package on one pool. They run one at a time.
type turns struct {
	// normalGate holds a value while a transaction of normalPriority has the turn or waits for it. The others of that
	// priority wait at the gate, so Accept overtakes them.
	normalGate chan struct{}
	turn       chan lockUsage // holds a value unless a transaction has the turn
}

var turnsByPool perpool.Map[sql.DB, turns]

func turnsOf(db *sql.DB) *turns {
	t := &turns{normalGate: make(chan struct{}, 1), turn: make(chan lockUsage, 1)}
	t.turn <- lockUsage{}
	return turnsByPool.Share(db, t)
}

// lockUsage records how long this package's transactions have held the write lock.
type lockUsage struct {
	burst        time.Duration // time held since the last pause, minus the gaps between the transactions
	lastDuration time.Duration // how long the last transaction held the lock
	lastEnd      time.Time     // when the last transaction ended
}

// takeTurn waits until no other transaction of this package is running, and pauses for the application's writers if
// that is due. The caller passes the turn on by calling endTurn with the time at which it got the write lock.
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
	switch freeFor, neededPause := time.Since(usage.lastEnd), busyRetryDelay(usage.burst); {
	case freeFor >= neededPause:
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

// yieldLock leaves the write lock free for the duration pause, and for longer if others commit meanwhile: several
// writers may be waiting, and those that wake up while one of them writes need another chance.
func (d *Database) yieldLock(ctx context.Context, pause time.Duration) error {
	if s := d.db.Stats(); s.MaxOpenConnections > 0 && s.InUse+1 >= s.MaxOpenConnections {
		return lifecycle.Sleep(ctx, pause) // leave the pool's last connection to the application
	}
	conn, err := d.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	dataVersion := func() (v int64) {
		_ = conn.QueryRowContext(ctx, "PRAGMA data_version").Scan(&v) // after an error, the transaction fails too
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
