package postgres_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

const (
	// unprepared turns off prepared statements, so that pgx works with every version of PgBouncer.
	unprepared = "&default_query_exec_mode=exec"
	// roundRobin gives consecutive transactions of a client different sessions.
	roundRobin = "server_round_robin = 1"
)

func TestPgBouncer(t *testing.T) { onBoth(t, pgBouncer, pgBouncer) }

// Processes migrate concurrently and handle messages in each pgx mode that needs no session state. They must leave no
// settings, prepared statements or advisory locks in the sessions.
func pgBouncer[Tx any](t *testing.T, c client[Tx], url string) {
	pooled := postgrestest.Pooled(t, url, roundRobin, "default_pool_size = 2")
	var apps []*app[Tx]
	var migrating sync.WaitGroup
	for _, mode := range []string{"exec", "simple_protocol", "cache_describe", "describe_exec"} {
		a := c.open(t, pooled+"&default_query_exec_mode="+mode, postgres.Options{}, nil)
		apps = append(apps, a)
		migrating.Go(func() {
			if err := a.db.Migrate(waitContext(t)); err != nil {
				t.Errorf("%s: %v", mode, err)
			}
		})
	}
	migrating.Wait()
	for i, a := range apps {
		a.migrate().complete(a.lease(byte(i)))
	}
	for range 2 { // once for each server session
		apps[0].require(`SELECT name FROM pg_settings WHERE source = 'session'
			AND name NOT IN ('application_name', 'client_encoding', 'DateStyle', 'TimeZone') -- which PgBouncer sets
			UNION ALL SELECT name FROM pg_prepared_statements
			UNION ALL SELECT locktype FROM pg_locks JOIN pg_database d ON d.oid = database
				WHERE locktype = 'advisory' AND datname = current_database()`, "[]")
	}
}

func TestPgBouncerPrepared(t *testing.T) { onBoth(t, pgBouncerPrepared, pgBouncerPrepared) }

// pgx's default mode prepares statements. Without PgBouncer's support for that, the error says what to set.
func pgBouncerPrepared[Tx any](t *testing.T, c client[Tx], url string) {
	t.Run("unsupported", func(t *testing.T) {
		settings := []string{"server_reset_query_always = 1"} // as if each transaction had another session
		if postgrestest.PoolerPrepares(t) {
			settings = append(settings, "max_prepared_statements = 0")
		}
		db := c.open(t, postgrestest.Pooled(t, url, settings...)+"&pool_max_conns=1", postgres.Options{}, nil).db
		_ = db.Migrate(t.Context()) // prepares the statements
		if err := db.Migrate(t.Context()); err == nil || !strings.Contains(err.Error(), "default_query_exec_mode=exec") {
			t.Errorf("got error %v, want one that names the remedy", err)
		}
	})
	t.Run("supported", func(t *testing.T) {
		if !postgrestest.PoolerPrepares(t) {
			t.Skip("NOT CHECKED: PgBouncer supports prepared statements from version 1.21")
		}
		pooled := postgrestest.Pooled(t, url, roundRobin, "max_prepared_statements = 100")
		for n := range byte(3) {
			a := c.start(t, pooled)
			a.complete(a.lease(n))
		}
	})
}

func TestPgBouncerStalls(t *testing.T) { onBoth(t, pgBouncerStalls, pgBouncerStalls) }

func pgBouncerStalls[Tx any](t *testing.T, c client[Tx], url string) {
	testutil.Slow(t)
	ignoresContext(t, c, postgrestest.Pooled(t, url)+unprepared)
	vanishedMachine(t, c, postgrestest.Pooled(t, postgrestest.Database(t))+unprepared)
}

func TestPgBouncerSuite(t *testing.T) {
	testutil.Slow(t)
	exercise(t, viaPgx, func(t testing.TB) string {
		return postgrestest.Pooled(t, postgrestest.Database(t), roundRobin) + unprepared
	})
}
