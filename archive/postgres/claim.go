package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/archive"
)

// A claim tells other nodes the retention of this one. It is a row in messages_claims and an advisory
// lock, and its node counts as running while it has both renewed the row and holds the lock. The lock ends
// at once with a killed process; the renewals end with a vanished machine, whose session may stay for hours.
//
// A running node also loses its lock with its connection. So the row of a node that seems to have ended
// does not keep another retention from starting, but holds off its deletions for a while.
type claim struct {
	id        int64
	node      string
	retention archive.Retention
	config    *pgx.ConnConfig
	options   Options

	turn  chan struct{} // holds a value while somebody uses the fields below
	conn  *pgx.Conn     // holds the lock; nil: none
	alone time.Time     // since when conn has seen other retentions only in claims of ended nodes; zero: it has not

	behind   atomic.Pointer[error] // the conflict with a node that came first; nil: none
	stop     context.CancelFunc
	renewing sync.WaitGroup
}

// The times of a claim, with their defaults.
func (o Options) renewEvery() time.Duration { return o.Timeout / 10 } // 1 s
func (o Options) holdOff() time.Duration    { return o.Timeout / 2 }  // 5 s
func (o Options) lease() time.Duration      { return 3 * o.Timeout }  // 30 s

const (
	runningSQL = `(renewed + lease > now() AND id IN (SELECT classid::bigint << 32 | objid::bigint FROM pg_locks
		WHERE locktype = 'advisory' AND objsubid = 1 AND granted))`
	differsSQL = `(retain_age, retain_count, retain_bytes) <> (@age, @count, @bytes)`

	// Starts are serialized, so that of two with different retentions exactly one is refused.
	takeTurnSQL = `SELECT pg_advisory_xact_lock('messages_claims'::regclass::oid::int, 0)`

	// A node that runs already claims even against another, so that the other stops deleting.
	claimSQL = `INSERT INTO messages_claims SELECT @id, @node, @age, @count, @bytes, now(), now(), @lease
	WHERE NOT @starting OR NOT EXISTS (SELECT FROM messages_claims WHERE ` + differsSQL + ` AND ` + runningSQL + `)
	ON CONFLICT (id) DO UPDATE SET renewed = now()`

	// After a start of the server, its nodes get a whole lease to connect again.
	rivalsSQL = `SELECT node, retain_age, retain_count, retain_bytes, lease, ` + runningSQL + `,
		coalesce(since < (SELECT since FROM messages_claims WHERE id = @id), TRUE) AS first,
		renewed < pg_postmaster_start_time() AND now() < pg_postmaster_start_time() + lease
	FROM messages_claims WHERE ` + differsSQL + ` ORDER BY since`

	forgetRivalsSQL = `DELETE FROM messages_claims WHERE ` + differsSQL + ` AND NOT ` + runningSQL

	// Claims of the same retention hinder nobody, but each crash leaves one.
	forgetLapsedSQL = `DELETE FROM messages_claims WHERE NOT ` + differsSQL + ` AND renewed + lease < now()`
)

func newClaim(config *pgx.ConnConfig, o Options, r archive.Retention) *claim {
	node := fmt.Sprintf("process %d", os.Getpid())
	if host, err := os.Hostname(); err == nil {
		node += " on " + host
	}
	return &claim{id: rand.Int64N(math.MaxInt64), node: node, retention: r, config: config, options: o, turn: make(chan struct{}, 1)}
}

// start makes the claim unless a running node has another retention, and renews it until release.
func (c *claim) start(ctx context.Context) error {
	rivals, err := c.exchange(ctx, true)
	// The server takes a moment to notice that a process was killed.
	for end := time.Now().Add(c.options.renewEvery()); err == nil && running(rivals) != nil && time.Now().Before(end); {
		select {
		case <-time.After(c.options.renewEvery() / 10):
		case <-ctx.Done():
		}
		rivals, err = c.exchange(ctx, true)
	}
	if r := running(rivals); r != nil {
		err = r.conflict(c.retention)
	}
	if err != nil {
		c.disconnect()
		return err
	}
	if len(rivals) > 0 {
		c.options.Logger.Info("archive retention waits a moment for a node with another retention, which did not stop in order",
			"node", rivals[0].node, "retention", retentionFlags(rivals[0].retention))
	}
	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.renewing.Go(func() { c.renewRegularly(ctx) })
	return nil
}

// renewRegularly renews the claim until ctx ends, and logs when it is lost and regained.
func (c *claim) renewRegularly(ctx context.Context) {
	tick := time.NewTicker(c.options.renewEvery())
	defer tick.Stop()
	var last error
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		_, err := c.renew(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, ErrRetention) && !errors.Is(last, ErrRetention):
			c.options.Logger.Error("archive retention is suspended until one of two nodes stops", "error", err)
		case err != nil && last == nil:
			c.options.Logger.Warn("archive cannot renew its retention claim, and deletes nothing meanwhile", "error", err)
		case err == nil && last != nil:
			c.options.Logger.Info("archive has its retention claim again")
		}
		last = err
	}
}

// renew renews the claim. For its results see Database.MayPrune.
func (c *claim) renew(ctx context.Context) (wait time.Duration, err error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	connected := c.conn != nil
	rivals, err := c.exchange(ctx, false)
	if err != nil && connected && ctx.Err() == nil { // a restart of the server has ended the connection
		rivals, err = c.exchange(ctx, false)
	}
	if err != nil {
		return 0, err
	}

	// 1. Beside a running node with another retention, neither deletes. The later one is not ready.
	r := running(rivals)
	if r != nil {
		err = r.conflict(c.retention)
	}
	if r != nil && r.first {
		c.behind.Store(new(err))
	} else {
		c.behind.Store(nil)
	}
	if r != nil || len(rivals) == 0 {
		c.alone = time.Time{}
		return 0, err
	}

	// 2. Give the nodes of the other claims time to return, and then forget them.
	if c.alone.IsZero() {
		c.alone = time.Now()
	}
	if time.Since(c.alone) >= c.options.holdOff() && !slices.ContainsFunc(rivals, func(r rival) bool { return r.awaited }) {
		ctx, cancel := context.WithTimeout(ctx, 2*c.options.Timeout)
		defer cancel()
		_, err = c.conn.Exec(ctx, forgetRivalsSQL, c.arguments(false))
	}
	return c.options.renewEvery() / 4, err // the next renewal sees whether one has returned just now
}

func (c *claim) arguments(starting bool) pgx.NamedArgs {
	return pgx.NamedArgs{
		"id": c.id, "node": c.node, "lease": c.options.lease(), "starting": starting,
		"age": int64(c.retention.Age), "count": c.retention.Count, "bytes": c.retention.Bytes,
	}
}

// exchange writes the claim and returns those with other retentions, the oldest first. A node that is
// starting writes none if one of those is running.
func (c *claim) exchange(ctx context.Context, starting bool) (rivals []rival, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.options.Timeout)
	defer cancel()
	var batch pgx.Batch
	batch.Queue(beginSQL)
	if c.conn == nil {
		if c.conn, err = pgx.ConnectConfig(ctx, c.config); err != nil {
			return nil, err
		}
		batch.Queue("SELECT pg_advisory_lock_shared($1)", c.id) // shared with a former session that lingers
	}
	arguments := c.arguments(starting)
	if starting {
		batch.Queue(takeTurnSQL)
		batch.Queue(forgetLapsedSQL, arguments)
	}
	batch.Queue(claimSQL, arguments)
	batch.Queue(rivalsSQL, arguments).Query(func(rows pgx.Rows) (err error) {
		rivals, err = pgx.CollectRows(rows, scanRival)
		return err
	})
	batch.Queue("COMMIT")
	if err := c.conn.SendBatch(ctx, &batch).Close(); err != nil {
		c.disconnect()
		return nil, err
	}
	return rivals, nil
}

func (c *claim) disconnect() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), c.options.renewEvery())
		defer cancel()
		_ = c.conn.Close(ctx) // which closes the socket in any case
	}
	c.conn, c.alone = nil, time.Time{}
}

// release ends the claim. Nobody may call renew any more. If the server does not answer soon, the row
// stays, as after a crash.
func (c *claim) release() {
	c.stop()
	c.renewing.Wait()
	defer c.disconnect()
	ctx, cancel := context.WithTimeout(context.Background(), c.options.renewEvery())
	defer cancel()
	if c.conn == nil {
		var err error
		if c.conn, err = pgx.ConnectConfig(ctx, c.config); err != nil {
			return
		}
	}
	_, _ = c.conn.Exec(ctx, "DELETE FROM messages_claims WHERE id = $1", c.id)
}
