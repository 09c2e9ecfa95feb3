package sqlite

import (
	"context"
	"database/sql"
	"errors"

	"github.com/msgpath/msgpath/archive"
)

// An allowance records how much one migration made the same messages grow, for example by adding an index.
// Database.Size subtracts this growth from then on. Otherwise a limit on the archive's size would delete messages that
// the earlier release had room for.
type allowance struct {
	before, after int64 // size in bytes of the same messages before and after the migration
}

// deduct returns bytes, the archive's size, minus the allowance. If the archive is smaller than it was after the
// migration, the allowance shrinks by the same factor, so that a lowered retention limit takes effect. The factor is
// computed from bytes, not from the number of messages. Otherwise a deletion that frees no page would shrink the
// allowance but not bytes, and the reported size would rise.
func (a allowance) deduct(bytes int64) int64 {
	if bytes >= a.after {
		return bytes - (a.after - a.before)
	}
	return int64(float64(bytes) / float64(a.after) * float64(a.before))
}

// grantAllowance stores the allowance for a migration to version, as the last step in its transaction.
// before is the archive's size in bytes when the transaction began, without any allowance deducted.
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
	ctx = context.WithoutCancel(ctx) // cancellation could close the connection and leak prepared statements
	var exists bool
	err := db.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_schema WHERE name = 'allowances'").Scan(&exists)
	if err != nil || !exists { // Options.ReadOnly does not migrate, so the table may be missing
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
