package postgrestest

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

const transactionTimeoutSQL = `
	DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET transaction_timeout = ''1h''', current_database()); END $$;
	CREATE FUNCTION refuse_under_timeout() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
		ASSERT current_setting('transaction_timeout') = '0', tg_tag || ' runs under transaction_timeout';
	END $$;
	CREATE EVENT TRIGGER refuse_under_timeout ON ddl_command_start EXECUTE FUNCTION refuse_under_timeout()`

// SetTransactionTimeout gives new connections to the database at url a transaction_timeout of one hour. A change of the
// schema fails at once unless it has lifted that limit, so the test need not wait for the timeout.
// SetTransactionTimeout skips the test if the server is older than PostgreSQL 17, which added the setting.
func SetTransactionTimeout(t testing.TB, url string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())

	var hasSetting bool
	row := conn.QueryRow(t.Context(), "SELECT current_setting('transaction_timeout', TRUE) IS NOT NULL")
	if err := row.Scan(&hasSetting); err != nil {
		t.Fatal(err)
	}
	if !hasSetting {
		t.Skip("transaction_timeout needs PostgreSQL 17 or later")
	}
	if _, err := conn.Exec(t.Context(), transactionTimeoutSQL); err != nil {
		t.Fatal(err)
	}
}
