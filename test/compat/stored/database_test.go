package stored

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// database is the path of a SQLite file or the URL of a PostgreSQL database.
type database string

func (d database) isPostgres() bool { return postgres.IsURL(string(d)) }

// emptyLike returns a new database of the fixture's kind.
func emptyLike(t *testing.T, fixture string) database {
	t.Helper()
	if filepath.Ext(fixture) == ".sql" {
		return database(postgrestest.Database(t))
	}
	return database(filepath.Join(t.TempDir(), "copy.db"))
}

// copyFixture returns a writable copy of a fixture.
func copyFixture(t *testing.T, fixture string) database {
	t.Helper()
	d := emptyLike(t, fixture)
	data := readFile(t, "testdata", fixture)
	if d.isPostgres() {
		d.exec(t, string(data))
		return d
	}
	must(t, os.WriteFile(string(d), data, 0o600))
	if strings.Contains(fixture, "archive") {
		must(t, os.CopyFS(sqlite.PayloadDir(string(d)), os.DirFS(sqlite.PayloadDir("testdata/"+fixture))))
	}
	return d
}

// eachDatabase runs a parallel subtest on a copy of each fixture.
func eachDatabase(t *testing.T, fixtures []string, test func(t *testing.T, fixture string, d database)) {
	t.Parallel()
	for _, fixture := range fixtures {
		t.Run(fixture, func(t *testing.T) {
			t.Parallel()
			test(t, fixture, copyFixture(t, fixture))
		})
	}
}

func (d database) dialect(forSQLite, forPostgres string) string {
	if d.isPostgres() {
		return forPostgres
	}
	return forSQLite
}

func (d database) connect(t *testing.T) *sql.DB {
	t.Helper()
	db, err := sql.Open(d.dialect("sqlite", "pgx"), string(d))
	must(t, err)
	return db
}

func (d database) exec(t *testing.T, statements string) {
	t.Helper()
	db := d.connect(t)
	defer db.Close()
	_, err := db.Exec(statements)
	must(t, err)
}

// query returns the rows of the queries, one per line.
func (d database) query(t *testing.T, queries ...string) string {
	t.Helper()
	db := d.connect(t)
	defer db.Close()
	var text strings.Builder
	for _, query := range queries {
		rows, err := db.Query(query)
		must(t, err)
		columns, err := rows.Columns()
		must(t, err)
		values, targets := make([]any, len(columns)), make([]any, len(columns))
		for i := range values {
			targets[i] = &values[i]
		}
		for rows.Next() {
			must(t, rows.Scan(targets...))
			fmt.Fprintln(&text, values...)
		}
		must(t, rows.Err())
	}
	return text.String()
}

// schema describes the tables, columns, constraints and indexes.
func (d database) schema(t *testing.T) string {
	t.Helper()
	if !d.isPostgres() {
		return d.query(t, "SELECT name, sql FROM sqlite_schema ORDER BY name")
	}
	return d.query(t, `SELECT relname, reloptions::text, attnum, attname, atttypid::regtype::text, attnotnull, atthasdef, attstorage::text
		FROM pg_class JOIN pg_attribute ON attrelid = oid WHERE relnamespace = 'public'::regnamespace AND attnum > 0 ORDER BY 1, 3`,
		"SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace ORDER BY 1",
		"SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1")
}

// dump returns the schema and every row.
func (d database) dump(t *testing.T) string {
	t.Helper()
	var queries []string
	for table := range strings.Lines(d.query(t, d.dialect(
		"SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY 1",
		"SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1"))) {
		queries = append(queries, "SELECT * FROM "+table)
	}
	return d.schema(t) + d.query(t, queries...)
}

// snapshot returns the bytes of a SQLite file, its WAL and its payloads, or a PostgreSQL dump.
func (d database) snapshot(t *testing.T) string {
	t.Helper()
	if d.isPostgres() {
		return d.dump(t)
	}
	var all []byte
	for _, pattern := range []string{"", "-wal", ".payloads/*"} {
		names, err := filepath.Glob(string(d) + pattern)
		must(t, err)
		for _, name := range names {
			all = append(all, readFile(t, name)...)
		}
	}
	return string(all)
}

// requireRefused fails unless open returns an error containing want and leaves d unchanged.
func (d database) requireRefused(t *testing.T, want string, open func() error) {
	t.Helper()
	before := d.snapshot(t)
	if err := open(); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("error %v, want one containing %q", err, want)
	}
	if d.snapshot(t) != before {
		t.Fatal("the refused database was changed")
	}
}
