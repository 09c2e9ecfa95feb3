package sqlite

import (
	"context"
	"errors"
	"fmt"
)

// driftSQL returns the number of rows minus the number of messages recorded in the table segments. That table has the
// totals of each segment (payload file). The query reads only the smallest index. This package's inserts and deletions
// change both numbers equally.
const driftSQL = `SELECT (SELECT count(*) FROM messages) - (SELECT ifnull(sum(messages), 0) FROM segments)`

// correctionsSQL returns the messages and bytes to add to each segment's totals to match the rows. It reads all rows.
const correctionsSQL = `SELECT number, sum(n), sum(size) FROM (
	SELECT ifnull(segment, 0) AS number, 1 AS n, ` + sizeColumn + ` AS size FROM messages
	UNION ALL SELECT number, -messages, -bytes FROM segments) GROUP BY number`

// addCorrectionSQL adds one result row of correctionsSQL to a segment's totals. It skips a segment that is not in the
// table, which a damaged row may refer to. Segment 0, which stands for the payloads in rows, is never skipped.
const addCorrectionSQL = `INSERT INTO segments SELECT ?1, ?2, ?3, 0 WHERE ?1 = 0 OR ?1 IN (SELECT number FROM segments)
	ON CONFLICT (number) DO UPDATE SET messages = messages + ?2, bytes = bytes + ?3`

// Recount implements archive.Backend. It does nothing with Options.ReadOnly, or for a database in memory.
func (d *Database) Recount(ctx context.Context) error {
	if d.options.ReadOnly || d.file == Memory {
		return nil
	}
	if err := d.recount(ctx); err != nil {
		return fmt.Errorf("sqlite: count the messages: %w", err)
	}
	return nil
}

// recount corrects the totals in the table segments if another program has deleted or added rows. It reads the rows
// without the write lock, so inserts go on. The next Delete or Open removes the files of segments that became empty.
//
// Every error is returned, although it makes the retention wait: with wrong totals that would delete intact messages.
func (d *Database) recount(ctx context.Context) error {
	var corrections []segmentChange
	err := d.runInterruptible(ctx, func(ctx context.Context) (err error) {
		corrections, err = d.findCorrections(ctx)
		return err
	})
	if err != nil || len(corrections) == 0 {
		return err
	}
	return d.applyCorrections(ctx, corrections)
}

// findCorrections returns what to add to the segments' totals, or nil if the number of messages is right. It uses
// a connection of its own, so that neither queries nor fsyncs wait for it.
func (d *Database) findCorrections(ctx context.Context) (all []segmentChange, err error) {
	db, err := readOnlyPool(d.file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }() // read-only
	var drift int64
	if err := db.QueryRowContext(ctx, driftSQL).Scan(&drift); err != nil || drift == 0 {
		return nil, err
	}
	rows, err := db.QueryContext(ctx, correctionsSQL)
	if err != nil {
		return nil, err
	}
	for err == nil && rows.Next() {
		var c segmentChange
		err = rows.Scan(&c.segment, &c.messages, &c.bytes)
		all = append(all, c)
	}
	return all, errors.Join(err, rows.Err(), rows.Close())
}

// applyCorrections adds the corrections to the totals, unless somebody else has done so since they were found.
func (d *Database) applyCorrections(ctx context.Context, corrections []segmentChange) error {
	if err := d.rlockForWrite(ctx); err != nil {
		return err
	}
	defer d.mu.RUnlock()
	ctx = context.WithoutCancel(ctx) // cancellation could close the connection and leak prepared statements
	tx, err := d.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	var drift, bytes int64
	if err := tx.QueryRowContext(ctx, driftSQL).Scan(&drift); err != nil || drift == 0 {
		return err
	}
	for _, c := range corrections {
		if _, err := tx.ExecContext(ctx, addCorrectionSQL, c.segment, c.messages, c.bytes); err != nil {
			return err
		}
		bytes += c.bytes
	}
	if err := tx.Commit(); err != nil {
		return d.flusher.noteFsyncErr(err)
	}
	d.storedBytes.Add(bytes)
	d.options.Logger.Info("archive corrected its size, because another program has changed its rows", "messages", drift, "bytes", bytes)
	return nil
}
