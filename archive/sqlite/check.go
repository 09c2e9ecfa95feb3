package sqlite

import (
	"context"
	"errors"
	"fmt"
)

// Check reads the whole file and returns what is wrong with its pages and indexes, at most 10 findings and the
// error with which SQLite has given up. SQLite reports a failed read of the disk as a finding too.
func (d *Database) Check(ctx context.Context) (findings []string, err error) {
	err = d.runInterruptible(ctx, func(ctx context.Context) (err error) {
		findings, err = d.check(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("sqlite: check: %w", err)
	}
	return findings, nil
}

func (d *Database) check(ctx context.Context) (findings []string, err error) {
	rows, err := d.reader.QueryContext(ctx, "PRAGMA integrity_check(10)")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var finding string
		if err := rows.Scan(&finding); err != nil {
			return nil, err
		}
		if finding != "ok" {
			findings = append(findings, finding)
		}
	}
	if isCorrupt(rows.Err()) { // after some findings, SQLite may give up on the file
		return append(findings, rows.Err().Error()), nil
	}
	return findings, rows.Err()
}
