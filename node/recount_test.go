package node

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// databases has a function for each SQL driver that creates an empty database. name is for Options.Archive, and source
// is for sql.Open.
var databases = map[string]func(testing.TB) (name, source string){
	"sqlite": func(t testing.TB) (name, source string) {
		file := filepath.Join(t.TempDir(), "archive.db")
		return "sqlite:" + file, file
	},
	"pgx": func(t testing.TB) (name, source string) {
		url := postgrestest.Database(t)
		return url, url
	},
}

func execute(t testing.TB, driver, source, statements string) {
	t.Helper()
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.Exec(statements)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

// The retention is applied correctly after an operator has deleted or inserted rows with SQL.
func TestRetentionAfterSQL(t *testing.T) {
	for driver, create := range databases {
		for limit, retention := range map[string]archive.Retention{"count": {Count: 20}, "size": {Bytes: 410_000}} {
			t.Run(driver+" "+limit, func(t *testing.T) {
				name, source := create(t)
				// restart runs a node that stores the messages first to last-1, of 20 kB each, and checks that pruning
				// leaves want messages. It then stops the node and executes statements.
				restart := func(r archive.Retention, first, last, want int, statements string) {
					t.Helper()
					n := run(t, Options{Archive: name, Retention: r, Logger: slog.New(slog.DiscardHandler)})
					for i := first; i < last; i++ {
						m := numbered(i)
						m.Payload = make([]byte, 20_000)
						archiveOnly(t, n, m)
					}
					err := n.Archive().Prune(t.Context())
					if got := len(collectKeys(t, n.Archive().Keys(t.Context()))); err != nil || got != want {
						t.Errorf("%d messages are left, want %d: %v", got, want, err)
					}
					n.stop(t)
					execute(t, driver, source, statements)
				}
				restart(archive.Retention{}, 0, 40, 40, `CREATE TABLE aside AS SELECT * FROM messages WHERE timestamp < 1030;
					DELETE FROM messages WHERE timestamp < 1030`)
				restart(retention, 40, 45, 15, "INSERT INTO messages SELECT * FROM aside")
				restart(retention, 45, 45, 20, "DROP TABLE aside")
			})
		}
	}
}

func TestReadOnlyArchiveIsNotRecounted(t *testing.T) {
	for driver, create := range databases {
		t.Run(driver, func(t *testing.T) {
			name, source := create(t)
			n := run(t, Options{Archive: name})
			archiveOnly(t, n, numbered(0))
			n.stop(t)
			execute(t, driver, source, "DELETE FROM messages")

			open, err := parseArchive(Options{Archive: name, SQLite: sqlite.Options{ReadOnly: true}})
			if err != nil {
				t.Fatal(err)
			}
			backend, err := open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer backend.Close()
			if err := backend.Recount(t.Context()); err != nil {
				t.Fatal(err)
			}
			if size, err := backend.Size(t.Context()); err != nil || size.Messages != 1 {
				t.Errorf("got %d messages and the error %v, want the uncorrected total of 1", size.Messages, err)
			}
		})
	}
}

// BenchmarkRecount times a recount of a million rows of 100 bytes. Run it with -benchtime=3x.
func BenchmarkRecount(b *testing.B) {
	testutil.Slow(b)
	for driver, create := range databases {
		name, source := create(b)
		open, err := parseArchive(Options{Archive: name, SQLite: sqlite.Options{Logger: slog.New(slog.DiscardHandler)}})
		if err != nil {
			b.Fatal(err)
		}
		backend, err := open(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = backend.Close() })
		var held int64
		for rows := make([]archive.Row, 5000); held < 1_000_000; {
			for i := range rows {
				held++
				rows[i] = archivetest.Numbered(uint64(held), held, 100)
			}
			if _, err := backend.Insert(b.Context(), rows); err != nil {
				b.Fatal(err)
			}
		}
		for _, changed := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/changed=%v", driver, changed), func(b *testing.B) {
				for b.Loop() {
					if changed {
						b.StopTimer()
						execute(b, driver, source, fmt.Sprint("DELETE FROM messages WHERE timestamp = ", held))
						held--
						b.StartTimer()
					}
					if err := backend.Recount(b.Context()); err != nil {
						b.Fatal(err)
					}
					if size, err := backend.Size(b.Context()); err != nil || size.Messages != held {
						b.Fatalf("counted %d of %d: %v", size.Messages, held, err)
					}
				}
			})
		}
	}
}
