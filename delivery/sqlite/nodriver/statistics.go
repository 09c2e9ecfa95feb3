package nodriver

import (
	"context"
	"database/sql"
)

// The application's ANALYZE or PRAGMA optimize finds a healthy queue almost empty. SQLite then prefers scans of its
// tables, also beside a later backlog, and no hint can force a look-up by rowid. Without statistics it assumes large
// tables. The tables WITHOUT ROWID keep theirs: their plans hold, and they take long to analyse again.
const (
	hasTableSQL = `SELECT count(*) FROM sqlite_schema WHERE name = ?`

	ofQueueTablesSQL = ` WHERE tbl IN ('delivery_work', 'delivery_messages', 'delivery_history')`

	// A connection reads the statistics with the schema. A change of the schema makes all other connections read it
	// again, and RESET this one.
	reloadSchemaSQL = `CREATE VIEW delivery_reload AS SELECT 1; DROP VIEW delivery_reload; PRAGMA writable_schema = RESET`
)

// dropStatistics makes all connections plan the statements of this package as if ANALYZE had never run.
func (d *Database) dropStatistics(ctx context.Context, tx *sql.Tx) error {
	dropped := 0
	for _, table := range []string{"sqlite_stat1", "sqlite_stat4"} {
		var exists bool
		if err := tx.QueryRowContext(ctx, hasTableSQL, table).Scan(&exists); err != nil {
			return err
		}
		if !exists {
			continue
		}
		n, err := d.exec(ctx, tx, "DELETE FROM "+table+ofQueueTablesSQL)
		if err != nil {
			return err
		}
		dropped += n
	}
	if dropped == 0 {
		return nil
	}
	_, err := tx.ExecContext(ctx, reloadSchemaSQL)
	return err
}
