package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
)

const (
	beginSQL = `BEGIN ISOLATION LEVEL READ COMMITTED`

	insertSQL = `WITH changed AS (INSERT INTO messages
	(timestamp, hash, stamped, ephemeral, version, size, checksum, topic, content_topic, meta, rate_limit_proof, payload)
	SELECT * FROM unnest($1::bigint[], $2::bytea[], $3::boolean[], $4::boolean[], $5::bigint[], $6::bigint[], $7::bigint[],
	$8::bytea[], $9::bytea[], $10::bytea[], $11::bytea[], $12::bytea[])
	ON CONFLICT DO NOTHING RETURNING hash, 1 AS n, size), ` + resizeSQL + `
	SELECT hash, pg_current_xact_id()::text FROM changed`

	// archive.SizeOf of a row. It reads no payload.
	rowSizeSQL = `160 /* archive.RowBytes */ + octet_length(topic) + octet_length(content_topic)
	+ coalesce(octet_length(meta), 0) + coalesce(octet_length(rate_limit_proof), 0) + octet_length(payload)`

	// Locks the rows in the order of their hashes, so that two nodes that delete the
	// same rows do not deadlock. The disk may have damaged the column size, which would spoil the sum.
	deleteSQL = `WITH changed AS (DELETE FROM messages WHERE hash IN (
	SELECT m.hash FROM messages m JOIN unnest($1::bigint[], $2::bytea[]) AS k (timestamp, hash) USING (timestamp, hash)
	ORDER BY m.hash FOR UPDATE OF m) RETURNING -1 AS n, -(` + rowSizeSQL + `) AS size), ` + resizeSQL + ` SELECT`

	// Locks one of 16 rows, after all messages: two nodes that share it wait for each
	// other's commit, but cannot deadlock.
	resizeSQL = `resized AS (UPDATE messages_size AS s SET messages = s.messages + change.n, bytes = s.bytes + change.size
	FROM (SELECT sum(n) AS n, sum(size) AS size FROM changed) AS change
	WHERE change.n <> 0 AND s.shard = pg_backend_pid() % 16)`
)

// errUndecided means that the transaction of a lost connection is still running.
var errUndecided = errors.New("an earlier commit is still under way")

// Insert implements archive.Backend. While the server is away it waits, see
// [Options]. A context that ends after the commit was sent does not end it.
func (d *Database) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	if err := d.use(); err != nil {
		return nil, fmt.Errorf("postgres: insert: %w", err)
	}
	defer d.mu.RUnlock()
	in := newInsertion(rows)
	err := ctx.Err()
	if err == nil && len(rows) > 0 {
		err = d.retryWhileAway(ctx, func(ctx context.Context) (bool, error) {
			err := d.withWriter(ctx, func(ctx context.Context, conn *pgxpool.Conn) error {
				return in.attempt(ctx, conn, d.options)
			})
			return in.sent != nil, err
		})
	}
	if err == nil {
		return in.fresh, nil
	}
	if ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	if in.sent != nil || slices.Contains(in.fresh, true) {
		err = fmt.Errorf("rows may be stored: %w", err)
	}
	return nil, fmt.Errorf("postgres: insert %d rows: %w", len(rows), err)
}

// insertion is the state of one Insert over its attempts.
type insertion struct {
	rows  []archive.Row
	index map[message.Hash]int // of the first row with a hash
	first []int                // the same indices, in the order of the hashes
	fresh []bool
	sent  *commit // a commit whose answer was lost; nil: none
}

// commit is a transaction of an insertion.
type commit struct {
	transaction string // its id
	fresh       []int  // rows that it inserted
}

// newInsertion leaves out hashes that rows has twice. The order of the hashes keeps two
// nodes that insert the same messages from a deadlock.
func newInsertion(rows []archive.Row) *insertion {
	in := &insertion{rows: rows, fresh: make([]bool, len(rows)), index: make(map[message.Hash]int, len(rows))}
	for i := range rows {
		if _, known := in.index[rows[i].Key.Hash]; !known {
			in.index[rows[i].Key.Hash] = i
			in.first = append(in.first, i)
		}
	}
	slices.SortFunc(in.first, func(i, j int) int { return bytes.Compare(rows[i].Key.Hash[:], rows[j].Key.Hash[:]) })
	return in
}

// attempt inserts and commits the rows on one connection. If it loses the answer to the
// commit, the next attempt asks what became of the transaction.
func (in *insertion) attempt(ctx context.Context, conn *pgxpool.Conn, o Options) error {
	if in.sent != nil {
		var status *string
		err := conn.QueryRow(ctx, "SELECT pg_xact_status($1::text::xid8)", in.sent.transaction).Scan(&status)
		var refusal *pgconn.PgError
		switch {
		case errors.As(err, &refusal) && refusal.Code == "22023": // an id of the future: lost in a crash
		case err != nil:
			return err
		case status != nil && *status == "in progress":
			return errUndecided
		case status != nil && *status == "committed":
			in.markFresh(in.sent)
		}
		// The rows are inserted again in any case, which changes nothing where they are
		// stored: a server that crashed may have given the id to another transaction.
		in.sent = nil
	}
	c, err := in.insert(ctx, conn)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	lost, err := o.commit(ctx, conn)
	if err == nil {
		in.markFresh(c)
	}
	if lost && len(c.fresh) > 0 {
		in.sent = c
	}
	return err
}

func (in *insertion) markFresh(c *commit) {
	for _, i := range c.fresh {
		in.fresh[i] = true
	}
}

// insert begins a transaction and inserts the rows, in one exchange with the server.
func (in *insertion) insert(ctx context.Context, conn *pgxpool.Conn) (c *commit, err error) {
	var batch pgx.Batch
	batch.Queue(beginSQL)
	batch.Queue(insertSQL, in.columns()...)
	results := conn.SendBatch(ctx, &batch)
	defer func() {
		if e := results.Close(); err == nil { // Close repeats an earlier error
			err = e
		}
	}()
	if _, err := results.Exec(); err != nil {
		return nil, err
	}
	rows, err := results.Query()
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	c = new(commit)
	for rows.Next() {
		var found pgtype.DriverBytes
		if err := rows.Scan(&found, &c.transaction); err != nil {
			return nil, err
		}
		hash, err := asHash(found)
		if err != nil {
			return nil, err
		}
		i, ok := in.index[hash]
		if !ok {
			return nil, fmt.Errorf("server inserted %s, which was not asked for", hash)
		}
		c.fresh = append(c.fresh, i)
	}
	return c, rows.Err()
}

// columns returns the arguments of insertSQL.
func (in *insertion) columns() []any {
	n := len(in.first)
	var (
		timestamps, sizes        = make([]int64, n), make([]int64, n)
		checksums                = make([]int64, n)
		stamped                  = make([]bool, n)
		ephemeral                = make([]*bool, n)
		version                  = make([]*uint32, n)
		hashes, topics, contents = make([][]byte, n), make([][]byte, n), make([][]byte, n)
		metas, proofs, payloads  = make([][]byte, n), make([][]byte, n), make([][]byte, n)
	)
	for at, i := range in.first {
		r := &in.rows[i]
		m := r.Message
		timestamps[at], hashes[at], sizes[at] = r.Key.Timestamp, r.Key.Hash[:], archive.SizeOf(r.Topic, m)
		checksums[at] = checksum(r)
		stamped[at], ephemeral[at], version[at] = m.Timestamp != nil, m.Ephemeral, m.Version
		topics[at], contents[at] = []byte(r.Topic), []byte(m.GetContentTopic())
		metas[at], proofs[at], payloads[at] = m.Meta, m.RateLimitProof, m.Payload
		if m.Payload == nil { // which would be NULL
			payloads[at] = []byte{}
		}
	}
	return []any{timestamps, hashes, stamped, ephemeral, version, sizes, checksums, topics, contents, metas, proofs, payloads}
}

// checksum returns what the column checksum has for a row.
func checksum(r *archive.Row) int64 {
	return int64(r.Checksum(crc32.Checksum(r.Message.GetPayload(), crc32.MakeTable(crc32.Castagnoli))))
}

// Delete implements archive.Backend. It does not wait for a server that is away. But if
// the answer to its commit is lost, it deletes again, for as long as an Insert would be
// tried: ctx does not end that.
func (d *Database) Delete(ctx context.Context, keys []message.Key) error {
	if err := d.use(); err != nil {
		return fmt.Errorf("postgres: delete: %w", err)
	}
	defer d.mu.RUnlock()
	timestamps, hashes := make([]int64, len(keys)), make([][]byte, len(keys))
	for i := range keys {
		timestamps[i], hashes[i] = keys[i].Timestamp, keys[i].Hash[:]
	}
	attempt := func(ctx context.Context) (lost bool, err error) {
		err = d.withWriter(ctx, func(limited context.Context, conn *pgxpool.Conn) error {
			var batch pgx.Batch
			batch.Queue(beginSQL)
			batch.Queue(deleteSQL, timestamps, hashes)
			err := conn.SendBatch(limited, &batch).Close()
			if err == nil {
				err = ctx.Err()
			}
			if err == nil {
				lost, err = d.options.commit(limited, conn)
			}
			return err
		})
		return lost, err
	}
	lost, err := attempt(ctx)
	if lost {
		if err = d.retryWhileAway(context.WithoutCancel(ctx), attempt); err != nil {
			err = fmt.Errorf("rows may be deleted: %w", err)
		}
	}
	if err != nil {
		return fmt.Errorf("postgres: delete %d rows: %w", len(keys), err)
	}
	return nil
}

// withWriter calls work with the connection that writes. If work leaves a transaction
// open, the connection is closed.
func (d *Database) withWriter(ctx context.Context, work func(context.Context, *pgxpool.Conn) error) error {
	if d.options.ReadOnly {
		return errors.New("the database was opened with ReadOnly")
	}
	ctx, cancel := context.WithTimeout(ctx, 2*d.options.Timeout)
	defer cancel()
	conn, err := d.writer.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	return work(ctx, conn)
}

// commit commits the transaction of conn, also after ctx has ended. lost means that it
// failed and that the server may have committed all the same.
func (o Options) commit(ctx context.Context, conn *pgxpool.Conn) (lost bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*o.Timeout)
	defer cancel()
	tag, err := conn.Exec(ctx, "COMMIT")
	if err == nil && tag.String() != "COMMIT" {
		return false, fmt.Errorf("server answered COMMIT with %q", tag)
	}
	return err != nil, err
}
