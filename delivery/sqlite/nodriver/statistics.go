package nodriver

import (
	"context"
	"database/sql"
)

// reloadSchemaSQL makes all connections read the schema again, and with it the statistics. The others do so because
// the schema has changed, and this one because of RESET.
const reloadSchemaSQL = `CREATE VIEW delivery_reload AS SELECT 1; DROP VIEW delivery_reload; PRAGMA writable_schema = RESET`

// dropStatistics makes all connections plan the statements of this package as if ANALYZE had never run.
//
// The application's ANALYZE or PRAGMA optimize finds a healthy queue almost empty. SQLite then prefers to scan the
// queue's tables, also beside a later backlog, and no hint can force a look-up by rowid. Without statistics it assumes
// large tables. The tables WITHOUT ROWID keep their statistics: their plans hold, and they take long to analyse again.
func dropStatistics(ctx context.Context, tx *sql.Tx) error {
	hasDeleted := false
	for _, table := range []string{"sqlite_stat1", "sqlite_stat4"} {
		var exists bool
		if err := tx.QueryRowContext(ctx, `SELECT count(*) FROM sqlite_schema WHERE name = ?`, table).Scan(&exists); err != nil {
			return err
		}
		if !exists {
			continue
		}
		// Without "main.", the name could mean the statistics of the connection's temporary tables.
		result, err := tx.ExecContext(ctx,
			`DELETE FROM main.`+table+` WHERE tbl IN ('delivery_work', 'delivery_messages', 'delivery_history')`)
		if err != nil {
			return err
		}
		deleted, err := result.RowsAffected()
		if err != nil {
			return err
		}
		hasDeleted = hasDeleted || deleted > 0
	}
	if !hasDeleted {
		return nil
	}
	_, err := tx.ExecContext(ctx, reloadSchemaSQL)
	return err
}
