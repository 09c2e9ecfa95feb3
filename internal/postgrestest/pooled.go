package postgrestest

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// Pooled starts a PgBouncer in transaction mode that ends with t, and returns the URL through it of a
// database from [Database]. settings are further lines of its configuration, and may set another pool_mode.
func Pooled(t testing.TB, direct string, settings ...string) string {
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
	url, err := bouncer.URL(direct)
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

// requireBouncer returns the program. Without it, it skips t, or fails it with MSGPATH_REQUIRE_PGBOUNCER=1.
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
