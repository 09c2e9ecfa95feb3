package sqlite

import (
	"context"
	"database/sql"
	"errors"

	"github.com/msgpath/msgpath/archive"
)

// An allowance is the growth of the archive's size in one migration, such as that for a new index. Size
// leaves it out for good. Otherwise a retention by size would delete messages that the earlier release
// had room for.
type allowance struct {
	before, after int64 // bytes that the same messages counted as
}

// deduct returns a size in bytes without the allowance. The allowance shrinks in proportion with an archive
// that becomes smaller than it was, so that a lower limit takes effect. It does not depend on the number of
// messages: a deletion that frees no page would then raise the size.
func (a allowance) deduct(bytes int64) int64 {
	if bytes >= a.after {
		return bytes - (a.after - a.before)
	}
	return int64(float64(bytes) / float64(a.after) * float64(a.before))
}

// grantAllowance is the last step in the transaction of a migration to version. before is the size in
// bytes at its beginning, without any allowance deducted.
func grantAllowance(ctx context.Context, tx *sql.Tx, version, before int64) error {
	if err := applyMigration(ctx, tx, "00007_allowances.sql"); err != nil {
		return err
	}
	var after archive.Size
	if err := tx.QueryRow(sizeSQL).Scan(&after.Messages, &after.Bytes); err != nil {
		return err
	}
	if after.Bytes <= before {
		return nil
	}
	_, err := tx.Exec("INSERT INTO allowances VALUES (?, ?, ?)", version, before, after.Bytes)
	return err
}

// readAllowances returns the allowances of a file in the order in which they are deducted: the latest first.
func readAllowances(ctx context.Context, db *sql.DB) ([]allowance, error) {
	ctx = context.WithoutCancel(ctx) // see statements
	var exists bool
	err := db.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_schema WHERE name = 'allowances'").Scan(&exists)
	if err != nil || !exists { // Options.ReadOnly does not migrate
		return nil, err
	}
	rows, err := db.QueryContext(ctx, "SELECT bytes_before, bytes_after FROM allowances ORDER BY version DESC")
	if err != nil {
		return nil, err
	}
	var all []allowance
	for err == nil && rows.Next() {
		var a allowance
		err = rows.Scan(&a.before, &a.after)
		all = append(all, a)
	}
	return all, errors.Join(err, rows.Err(), rows.Close())
}
