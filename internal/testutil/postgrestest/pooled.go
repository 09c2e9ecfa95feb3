package postgrestest

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// Pooled starts a PgBouncer in transaction mode, which runs until the test ends. directURL must come from [Database].
// Pooled returns a URL that reaches the same database through PgBouncer. settings are additional lines for
// PgBouncer's configuration file, and may set another pool_mode.
func Pooled(t testing.TB, directURL string, settings ...string) string {
	t.Helper()
	requireBouncer(t)
	shared.Lock()
	server := shared.server
	shared.Unlock()
	bouncer, err := startBouncer(t.Context(), server, testutil.ReservePort(t), settings)
	if err != nil {
		t.Fatalf("start PgBouncer: %v", err)
	}
	t.Cleanup(bouncer.Close)
	url, err := bouncer.URL(directURL)
	if err != nil {
		t.Fatal(err)
	}
	return url
}

// PoolerPrepares reports whether PgBouncer has the setting max_prepared_statements.
func PoolerPrepares(t testing.TB) bool {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), requireBouncer(t), "--version").Output()
	var major, minor int
	if err == nil {
		_, err = fmt.Sscanf(string(out), "PgBouncer %d.%d", &major, &minor)
	}
	if err != nil {
		t.Fatalf("version of PgBouncer: %v", err)
	}
	return major > 1 || minor >= 21
}

// requireBouncer returns the path of pgbouncer. If PgBouncer is not installed, it skips the test, or fails it if
// MSGPATH_REQUIRE_PGBOUNCER=1 is set.
func requireBouncer(t testing.TB) string {
	t.Helper()
	program, err := findBouncer()
	if err != nil && os.Getenv("MSGPATH_REQUIRE_PGBOUNCER") == "1" {
		t.Fatalf("PgBouncer is required: %v", err)
	} else if err != nil {
		t.Skipf("NOT CHECKED THROUGH PGBOUNCER: %v", err)
	}
	return program
}
