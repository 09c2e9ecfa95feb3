package nodriver

import (
	"context"
	"database/sql"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// SQLite has no queue for its write lock. A writer that finds it taken sleeps and tries again, at growing
// intervals, so it never gets a lock that is taken again at once. The application's writers may be in any pool
// or process, and nothing shows that they wait. So this package's transactions queue among themselves, and
// after each spell they leave the lock free until every writer that began to wait in it has tried again.
const (
	spell = 50 * time.Millisecond

	// longSpell replaces spell for transactions that a caller awaits, while nobody else uses the pool.
	longSpell = 3 * time.Second

	// maxPauses is how many pauses follow each other while the application writes in each. It leaves the
	// deliveries about a third of the time.
	maxPauses = 4

	// drainPause is how long the lock stays free after a handler was rolled back for a full pool. The writers that
	// waited for it have used half of their busy timeout, and would fail behind a second such handler.
	drainPause = time.Second

	wakeUp = 2 * time.Millisecond // for a writer to take the lock after its sleep
)

// busyDelays are the milliseconds for which SQLite's busy handler sleeps. The last is repeated.
var busyDelays = [...]time.Duration{1, 2, 5, 10, 15, 20, 25, 25, 25, 50, 50, 100}

// pause returns the time within which a writer tries again that has waited for up to held.
func pause(held time.Duration) (delay time.Duration) {
	for _, delay = range busyDelays {
		if held -= delay * time.Millisecond; held < 0 {
			break
		}
	}
	return delay*time.Millisecond + wakeUp
}

// urgency says who waits for a transaction.
type urgency bool

const (
	background urgency = false // nobody but workers
	awaited    urgency = true  // a caller of Accept
)

// turns is the queue of all transactions of this package on one pool.
type turns struct {
	background chan struct{} // holds a value while one of that urgency has the turn or is next: the awaited pass the others
	turn       chan usage    // holds a value unless a transaction is at work
}

var turnsOfPools perpool.Map[sql.DB, turns]

func turnsOf(db *sql.DB) *turns {
	t := &turns{background: make(chan struct{}, 1), turn: make(chan usage, 1)}
	t.turn <- usage{}
	return turnsOfPools.Share(db, t)
}

// usage is how transactions have used the write lock.
type usage struct {
	held  time.Duration // since the last pause, less the breaks between them
	last  time.Duration // that the last one took
	ended time.Time     // of the last one
}

// takeTurn waits until no other transaction of this package is at work, and the application has had its turn.
// The next one begins after pass, which is told since when the lock was held.
func (d *Database) takeTurn(ctx context.Context, u urgency) (pass func(locked time.Time), err error) {
	leave := func() {}
	if u == background {
		select {
		case d.turns.background <- struct{}{}:
			leave = func() { <-d.turns.background }
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	var used usage
	select {
	case used = <-d.turns.turn:
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
	limit := spell
	if u == awaited && d.db.Stats().InUse == 0 {
		limit = longSpell
	}
	switch free, needed := time.Since(used.ended), pause(used.held); {
	case free >= needed:
		used.held = 0
	case used.held+used.last <= limit: // the next one probably takes as long as the last
		used.held = max(used.held-free, 0)
	default:
		if err := d.yield(ctx, needed-free); err != nil {
			d.turns.turn <- used
			leave()
			return nil, err
		}
		used.held = 0
	}
	return func(locked time.Time) {
		used.ended = time.Now()
		used.last = used.ended.Sub(locked)
		used.held += used.last
		d.turns.turn <- used
		leave()
	}, nil
}

// yield leaves the write lock free for a time, and for longer if others commit meanwhile: several writers may
// wait, and those that wake up while one of them writes need another chance.
func (d *Database) yield(ctx context.Context, length time.Duration) error {
	if s := d.db.Stats(); s.MaxOpenConnections > 0 && s.InUse+1 >= s.MaxOpenConnections {
		return lifecycle.Sleep(ctx, length) // the last connection is the application's
	}
	conn, err := d.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	version := func() (v int64) {
		_ = conn.QueryRowContext(ctx, "PRAGMA data_version").Scan(&v) // after an error, the transaction fails too
		return v
	}
	before := version()
	for range maxPauses {
		if err := lifecycle.Sleep(ctx, length); err != nil {
			return err
		}
		after := version()
		if after == before {
			break
		}
		before, length = after, pause(2*spell)
	}
	return nil
}
