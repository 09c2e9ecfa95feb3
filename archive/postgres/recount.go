package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// recountSQL corrects the running totals in messages_size ("noted") if their count differs from the number of rows in
// messages ("held"). The totals are spread over rows called shards. The statement computes the difference and adds it
// to shard 0 within one snapshot, so nodes may write meanwhile. The advisory lock keeps two nodes from both adding the
// difference. Each row's size is computed, because the value in the size column may be damaged on disk.
const recountSQL = beginSQL + `; SET LOCAL statement_timeout = 0; SET LOCAL enable_seqscan = on;
	SELECT pg_advisory_xact_lock('messages_size'::regclass::oid::int, 0);
	WITH noted AS (SELECT sum(messages) AS n, sum(bytes) AS size FROM messages_size WHERE shard >= 0),
	held AS (SELECT count(*) AS n FROM messages)
	UPDATE messages_size SET messages = messages + held.n - noted.n,
	bytes = bytes + (SELECT coalesce(sum(` + rowSizeSQL + `), 0) FROM messages) - noted.size
	FROM noted, held WHERE shard = 0 AND held.n <> noted.n;
	COMMIT`

// Recount implements archive.Backend. It does nothing with Options.ReadOnly.
func (d *Database) Recount(ctx context.Context) error {
	if d.options.ReadOnly {
		return nil
	}
	if err := d.recount(ctx); err != nil {
		return fmt.Errorf("postgres: count the messages: %w", err)
	}
	return nil
}

// recount corrects the archive's size if another program has deleted or added rows. The count has no time limit,
// so it runs on a connection of its own, concurrently with inserts and queries. Close interrupts the count.
func (d *Database) recount(ctx context.Context) error {
	if err := d.rlockIfOpen(); err != nil {
		return err
	}
	defer d.mu.RUnlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-d.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	conn, err := pgx.ConnectConfig(ctx, d.writePool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }() // also ends a transaction that has failed
	_, err = conn.Exec(ctx, recountSQL)
	return err
}
