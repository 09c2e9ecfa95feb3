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

// A claim tells the other nodes on the database which retention this node uses. It consists of a row in
// messages_claims and an advisory lock. A rival is the claim of a node with a different retention.
//
// A node counts as running while its row's lease has not expired and it holds the lock. Both tests are needed. A killed
// process loses the lock at once. If a machine loses power or its network, its database session may keep the lock for
// hours, but the lease expires.
//
// A rival that is not running counts as ended, although its node may only have lost its connection, and with it the
// lock. So an ended rival does not keep this node from starting, but it delays this node's deletions.
type claim struct {
	id        int64
	nodeName  string
	retention archive.Retention
	config    *pgx.ConnConfig
	options   Options

	sem  chan struct{} // guards the next two fields; a channel, so that a waiter can give up when its context ends
	conn *pgx.Conn     // holds the advisory lock; nil while disconnected
	// rivalsEndedSince is when renew first found that all rivals have ended. It is zero while there is no rival or one
	// is running, and disconnect resets it.
	rivalsEndedSince time.Time

	conflictErr  atomic.Pointer[error] // set while a running rival has an older claim
	stopRenewing context.CancelFunc
	renewing     sync.WaitGroup
}

// The durations of a claim derive from Timeout. The comments give their values with DefaultTimeout.
func (o Options) renewInterval() time.Duration { return o.Timeout / 10 } // 1 s
func (o Options) gracePeriod() time.Duration   { return o.Timeout / 2 }  // 5 s, for an ended rival to reconnect
func (o Options) leaseDuration() time.Duration { return 3 * o.Timeout }  // 30 s

const (
	// nodeRunningSQL and otherRetentionSQL are conditions on a row of messages_claims: its node is running, and its
	// retention differs from this node's. pg_locks shows a 64-bit lock key as classid and objid, with objsubid 1.
	nodeRunningSQL = `(renewed + lease > now() AND id IN (SELECT classid::bigint << 32 | objid::bigint FROM pg_locks
		WHERE locktype = 'advisory' AND objsubid = 1 AND granted))`
	otherRetentionSQL = `(retain_age, retain_count, retain_bytes) <> (@age, @count, @bytes)`

	// Starts are serialized, so that exactly one of two starting nodes with different retentions is refused.
	serializeStartsSQL = `SELECT pg_advisory_xact_lock('messages_claims'::regclass::oid::int, 0)`

	// writeClaimSQL inserts or renews this node's row. A starting node writes nothing if a rival is running. A node
	// that has already started writes its row even then, so that the rival stops deleting.
	writeClaimSQL = `INSERT INTO messages_claims SELECT @id, @node, @age, @count, @bytes, now(), now(), @lease
	WHERE NOT @starting OR NOT EXISTS (SELECT FROM messages_claims WHERE ` + otherRetentionSQL +
		` AND ` + nodeRunningSQL + `)
	ON CONFLICT (id) DO UPDATE SET renewed = now()`

	// rivalsSQL lists the rivals. Its last column is rival.mayReconnect: after the database server has restarted, a
	// rival has the duration of its lease to reconnect.
	rivalsSQL = `SELECT node, retain_age, retain_count, retain_bytes, lease, ` + nodeRunningSQL + `,
		coalesce(since < (SELECT since FROM messages_claims WHERE id = @id), TRUE) AS first,
		renewed < pg_postmaster_start_time() AND now() < pg_postmaster_start_time() + lease
	FROM messages_claims WHERE ` + otherRetentionSQL + ` ORDER BY since`

	deleteEndedRivalsSQL = `DELETE FROM messages_claims WHERE ` + otherRetentionSQL + ` AND NOT ` + nodeRunningSQL

	// Expired claims with this node's retention block nobody, but they would pile up: each crash leaves one.
	deleteExpiredSQL = `DELETE FROM messages_claims WHERE NOT ` + otherRetentionSQL + ` AND renewed + lease < now()`
)

func newClaim(config *pgx.ConnConfig, o Options, r archive.Retention) *claim {
	node := fmt.Sprintf("process %d", os.Getpid())
	if host, err := os.Hostname(); err == nil {
		node += " on " + host
	}
	return &claim{
		id: rand.Int64N(math.MaxInt64), nodeName: node, retention: r, config: config, options: o,
		sem: make(chan struct{}, 1),
	}
}

// start writes the claim and keeps renewing it until release is called. It fails if a rival is running.
func (c *claim) start(ctx context.Context) error {
	rivals, err := c.writeAndListRivals(ctx, true)
	// Retry briefly: a rival that was just killed counts as running until the server notices.
	deadline := time.Now().Add(c.options.renewInterval())
	for err == nil && firstRunning(rivals) != nil && time.Now().Before(deadline) {
		select {
		case <-time.After(c.options.renewInterval() / 10):
		case <-ctx.Done():
		}
		rivals, err = c.writeAndListRivals(ctx, true)
	}
	if r := firstRunning(rivals); r != nil {
		err = r.conflictError(c.retention)
	}
	if err != nil {
		c.disconnect()
		return err
	}
	if len(rivals) > 0 {
		c.options.Logger.Info("archive retention is delayed: "+
			"a node with different retention flags did not shut down cleanly",
			"node", rivals[0].nodeName, "retention", retentionFlags(rivals[0].retention))
	}
	ctx, c.stopRenewing = context.WithCancel(context.WithoutCancel(ctx))
	c.renewing.Go(func() { c.renewLoop(ctx) })
	return nil
}

// renewLoop renews the claim until ctx ends. It logs when renewals begin to fail and when they succeed again.
func (c *claim) renewLoop(ctx context.Context) {
	tick := time.NewTicker(c.options.renewInterval())
	defer tick.Stop()
	var lastErr error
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
		case errors.Is(err, ErrRetention) && !errors.Is(lastErr, ErrRetention):
			c.options.Logger.Error("archive retention is suspended until one of two nodes stops", "error", err)
		case err != nil && lastErr == nil:
			c.options.Logger.Warn("archive cannot renew its retention claim, and deletes nothing meanwhile", "error", err)
		case err == nil && lastErr != nil:
			c.options.Logger.Info("archive has its retention claim again")
		}
		lastErr = err
	}
}

// renew renews the claim and checks for rivals. It returns 0 and nil if this node may delete messages. A positive wait
// means that an ended rival may still reconnect: the caller must not delete yet, and must call again after wait.
func (c *claim) renew(ctx context.Context) (wait time.Duration, err error) {
	select {
	case c.sem <- struct{}{}:
		defer func() { <-c.sem }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	wasConnected := c.conn != nil
	rivals, err := c.writeAndListRivals(ctx, false)
	if err != nil && wasConnected && ctx.Err() == nil { // the connection may be stale, as after a server restart
		rivals, err = c.writeAndListRivals(ctx, false)
	}
	if err != nil {
		return 0, err
	}

	// 1. While a rival is running, neither node deletes, and Database.Ready fails on the node with the newer claim.
	r := firstRunning(rivals)
	if r != nil {
		err = r.conflictError(c.retention)
	}
	if r != nil && r.isOlder {
		c.conflictErr.Store(new(err))
	} else {
		c.conflictErr.Store(nil)
	}
	if r != nil || len(rivals) == 0 {
		c.rivalsEndedSince = time.Time{}
		return 0, err
	}

	// 2. All rivals seem to have ended. Give them time to reconnect, and then delete their claims.
	if c.rivalsEndedSince.IsZero() {
		c.rivalsEndedSince = time.Now()
	}
	if time.Since(c.rivalsEndedSince) >= c.options.gracePeriod() &&
		!slices.ContainsFunc(rivals, func(r rival) bool { return r.mayReconnect }) {
		ctx, cancel := context.WithTimeout(ctx, 2*c.options.Timeout)
		defer cancel()
		_, err = c.conn.Exec(ctx, deleteEndedRivalsSQL, c.arguments(false))
	}
	// The caller must call again even if the claims were deleted: a rival may have reconnected just before that.
	return c.options.renewInterval() / 4, err
}

func (c *claim) arguments(starting bool) pgx.NamedArgs {
	return pgx.NamedArgs{
		"id": c.id, "node": c.nodeName, "lease": c.options.leaseDuration(), "starting": starting,
		"age": int64(c.retention.Age), "count": c.retention.Count, "bytes": c.retention.Bytes,
	}
}

// writeAndListRivals inserts or renews the claim and returns the claims with other retentions, the oldest first.
// If starting is set and one of those rivals is running, it does not insert the claim.
func (c *claim) writeAndListRivals(ctx context.Context, starting bool) (rivals []rival, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.options.Timeout)
	defer cancel()
	var batch pgx.Batch
	batch.Queue(beginSQL)
	if c.conn == nil {
		if c.conn, err = pgx.ConnectConfig(ctx, c.config); err != nil {
			return nil, err
		}
		// Take the lock in shared mode, because this node's previous session may still hold it.
		batch.Queue("SELECT pg_advisory_lock_shared($1)", c.id)
	}
	arguments := c.arguments(starting)
	if starting {
		batch.Queue(serializeStartsSQL)
		batch.Queue(deleteExpiredSQL, arguments)
	}
	batch.Queue(writeClaimSQL, arguments)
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
		ctx, cancel := context.WithTimeout(context.Background(), c.options.renewInterval())
		defer cancel()
		_ = c.conn.Close(ctx) // closes the socket even if it fails
	}
	c.conn = nil
	c.rivalsEndedSince = time.Time{}
}

// release stops the renewals, deletes the claim's row and disconnects. renew must not be called afterwards. If the
// server does not answer soon, the row stays, as after a crash.
func (c *claim) release() {
	c.stopRenewing()
	c.renewing.Wait()
	defer c.disconnect()
	ctx, cancel := context.WithTimeout(context.Background(), c.options.renewInterval())
	defer cancel()
	if c.conn == nil {
		var err error
		if c.conn, err = pgx.ConnectConfig(ctx, c.config); err != nil {
			return
		}
	}
	_, _ = c.conn.Exec(ctx, "DELETE FROM messages_claims WHERE id = $1", c.id)
}
