package queues

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestMain(m *testing.M) { os.Exit(postgrestest.Main(m).Run()) }

// msgpath may be upgraded before the application, whose tables then have the schema of an earlier release.
func TestOutdatedTables(t *testing.T) {
	for _, c := range []struct {
		driver      string
		version     int
		canReadDead bool
	}{{"sqlite", 1, false}, {"sqlite", 3, true}, {"pgx", 1, false}, {"pgx", 4, true}} {
		t.Run(fmt.Sprint(c.driver, c.version), func(t *testing.T) {
			prefix, source := "sqlite:", filepath.Join(t.TempDir(), "app.db")
			statements := sqlite.New(nil).SQL()
			since := "0"
			if c.driver == "pgx" {
				prefix, source = "", postgrestest.Database(t)
				statements = postgres.NewSQL(nil).SQL()
				since = "now()"
			}
			db, err := sql.Open(c.driver, source)
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			applied := fmt.Sprintf("VALUES (%d, TRUE);", c.version)
			statements, _, _ = strings.Cut(statements, applied)
			if _, err := db.Exec(statements + applied + "INSERT INTO delivery_queues (consumer, outgoing, since) VALUES ('billing', FALSE, " + since + ")"); err != nil {
				t.Fatal(err)
			}
			q, err := Open(t.Context(), prefix+source, "")
			if err != nil {
				t.Fatal(err)
			}
			defer q.Close()
			run := func(name string, works bool, command func(*Queues, *Output) error) {
				var stdout, stderr strings.Builder
				err := q.Run(&Output{Stdout: &stdout, Stderr: &stderr}, command)
				if said := fmt.Sprint(&stderr, err); (err == nil) != works || !strings.Contains(said, "calls Migrate") {
					t.Errorf("%s works: want %v and advice to migrate, got %s", name, works, said)
				}
			}
			run("status", true, func(q *Queues, out *Output) error { return q.Show(t.Context(), out) })
			run("dead", c.canReadDead, func(q *Queues, out *Output) error { return q.Dead(t.Context(), out, nil) })
			run("requeue", c.canReadDead,
				func(q *Queues, out *Output) error { return q.RequeueAll(t.Context(), out, "test") })
		})
	}
}
