package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// An operator's transaction_timeout would end a long migration, and lose the rows of an insert that waits for a lock.
func TestTransactionTimeoutIsLifted(t *testing.T) {
	url := postgrestest.Database(t)
	postgrestest.SetTransactionTimeout(t, url)
	d := mustOpen(t, Options{}, url)

	const show = "SHOW transaction_timeout"
	for name, row := range map[string]pgx.Row{
		"inserts": d.writePool.QueryRow(t.Context(), show),
		"queries": d.queryPool.QueryRow(t.Context(), show),
	} {
		var timeout string
		if err := row.Scan(&timeout); err != nil || timeout != "0" {
			t.Errorf("%s have the timeout %q, want 0; error: %v", name, timeout, err)
		}
	}
}
