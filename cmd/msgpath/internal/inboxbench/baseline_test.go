package inboxbench

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

func TestMain(m *testing.M) { os.Exit(postgrestest.Main(m).Run()) }

// forEachDatabase runs test with an SQLite file and with a PostgreSQL server, and requires that it leaves
// no database and no file behind.
func forEachDatabase(t *testing.T, test func(t *testing.T, database string)) {
	t.Run("sqlite", func(t *testing.T) {
		dir := t.TempDir()
		t.Setenv("TMPDIR", dir)
		test(t, sqliteDisk)
		requireEmpty(t, dir)
	})
	t.Run("postgres", func(t *testing.T) {
		url := postgrestest.Database(t)
		test(t, url)
		conn, err := pgx.Connect(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		var left int
		if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_database WHERE datname LIKE 'msgpath_bench%'").Scan(&left); err != nil || left > 0 {
			t.Errorf("%d databases are left, %v", left, err)
		}
	})
}

func requireEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
}

func TestBaseline(t *testing.T) {
	testutil.Slow(t)
	forEachDatabase(t, func(t *testing.T, database string) {
		o := Baseline{Database: database, Runs: 1, Iterations: 20, Retained: []int{30}}
		runs, err := o.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if problems := runs[0].Problems(); problems != nil {
			t.Error(problems)
		}
		var text bytes.Buffer
		if err := result.Write(&text, runs...); err != nil {
			t.Fatal(err)
		}
		if _, err := result.Read(text.Bytes()); err != nil {
			t.Errorf("the result does not fit its schema: %v", err)
		}
		var names []string
		for _, s := range runs[0].Scenarios {
			names = append(names, s.Name)
			if want := (s.ExpectedUniqueMessages + baselineBatch - 1) / baselineBatch; s.Worker.Batches < want || s.Accept.LatencyMs["p95"] == 0 {
				t.Errorf("%s: %d batches, want %d or more; latency %v", s.Name, s.Worker.Batches, want, s.Accept.LatencyMs)
			}
		}
		if want := []string{"fresh_unique", "retained_30_unique", "retained_30_duplicates_90pct"}; !slices.Equal(names, want) {
			t.Errorf("scenarios %q, want %q", names, want)
		}
		for _, c := range runs[0].Controls {
			if c.Measured.PerSecond == 0 || c.Simpler.PerSecond == 0 {
				t.Errorf("%s: %+v", c.Name, c)
			}
		}
	})
}

// An effect is the row that a message's handler inserts. A missing, repeated or wrong effect must be reported.
func TestWrongEffects(t *testing.T) {
	for name, change := range map[string]struct {
		write func(write func(number any) error, number int64) error
		want  string
	}{
		"lost":     {func(func(any) error, int64) error { return nil }, "20 accepted messages had 19 effects"},
		"repeated": {func(write func(any) error, n int64) error { return errors.Join(write(n), write(n)) }, "20 accepted messages had 21 effects"},
		"another":  {func(write func(any) error, n int64) error { return write(n + 1) }, "verification of the database failed"},
	} {
		t.Run(name, func(t *testing.T) {
			var r result.BaselineScenario
			open := sqliteFiles{sqliteDisk}.open
			if err := withStore(t.Context(), open, baselineConnections, func(db *inboxStore[*sql.Tx]) (err error) {
				write := db.execInTx
				db.execInTx = func(ctx context.Context, tx *sql.Tx, query string, args ...any) error {
					if query == insertEffect && args[0] == int64(7) {
						return change.write(func(n any) error { return write(ctx, tx, query, n) }, 7)
					}
					return write(ctx, tx, query, args...)
				}
				r, err = measureScenario(t.Context(), db, scenario{"fresh_unique", 0, 20, 20})
				return err
			}); err != nil {
				t.Fatal(err)
			}
			problems := result.Baseline{Scenarios: []result.BaselineScenario{r}}.Problems()
			if !strings.Contains(strings.Join(problems, "\n"), change.want) {
				t.Errorf("problems %q, want %q", problems, change.want)
			}
		})
	}
}

// An interrupted run must stop the PostgreSQL server that it started, and remove the server's files.
func TestInterruptedPrivateServer(t *testing.T) {
	postgrestest.Require(t)
	dir, err := os.MkdirTemp("", "msgpath-bench-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil { // the server may run as another user
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", dir)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = withPostgres(ctx, postgresDisk, func(server postgresServer) (result.Sustained, error) {
		open := func(ctx context.Context, connections int) (*inboxStore[pgx.Tx], error) {
			db, err := server.open(ctx, connections)
			if err == nil {
				write := db.execInTx
				db.execInTx = func(ctx context.Context, tx pgx.Tx, query string, args ...any) error {
					interrupt() // the first handler to run cancels the benchmark
					return write(ctx, tx, query, args...)
				}
			}
			return db, err
		}
		return measureSustained(ctx, Sustained{Seconds: 10, RecoverySeconds: 10}, open)
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want %v", err, context.Canceled)
	}
	requireEmpty(t, dir)
}
