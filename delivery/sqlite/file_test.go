package sqlite_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	modernc "modernc.org/sqlite"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

// openWith opens a database file with the given settings, instead of those of sqlite.Open.
func openWith(t *testing.T, file, settings string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+file+"?_pragma=fullfsync(1)&"+settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// Settings are unsafe if SQLite can lose a commit with them.
func TestMigrateRefusesUnsafeSettings(t *testing.T) {
	for _, c := range []struct{ settings, refusal string }{
		{"_journal_mode=WAL&_synchronous=FULL", ""},
		{"_journal_mode=TRUNCATE&_synchronous=FULL", ""},
		{"_journal_mode=DELETE&_synchronous=EXTRA", ""},
		{"_journal_mode=DELETE&_synchronous=FULL", "synchronous FULL"}, // the journal's deletion is not synced
		{"_journal_mode=WAL&_synchronous=NORMAL", "synchronous NORMAL"},
		{"_journal_mode=WAL&_synchronous=OFF", "synchronous OFF"},
		{"_journal_mode=MEMORY", "journal_mode is memory"},
		{"mode=memory", "journal_mode is memory"},
	} {
		err := sqlite.New(openWith(t, filepath.Join(t.TempDir(), "app.db"), c.settings)).Migrate(t.Context())
		if c.refusal == "" && err != nil {
			t.Errorf("%s: %v", c.settings, err)
		}
		if c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal) || !strings.Contains(err.Error(), "add _journal_mode=WAL&_synchronous=FULL")) {
			t.Errorf("%s: got error %v, want %q and what to do", c.settings, err, c.refusal)
		}
	}
}

func TestMigrateRefusesLaterVersion(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	d, _ := queue(t, db)
	if _, err := db.Exec("INSERT INTO delivery_version (version_id, is_applied) VALUES (99, TRUE)"); err != nil {
		t.Fatal(err)
	}
	if err := d.Migrate(t.Context()); err == nil || !strings.Contains(err.Error(), "version 99") {
		t.Errorf("got error %v", err)
	}
}

// TestTwoProcesses claims through two pools on one file. Neither sets _txlock or a busy timeout, so BEGIN does
// not take the write lock, and SQLite does not wait for it.
func TestTwoProcesses(t *testing.T) {
	const n, settings = 400, "_journal_mode=WAL&_synchronous=FULL"
	file := filepath.Join(t.TempDir(), "app.db")
	first, second := openWith(t, file, settings), openWith(t, file, settings)
	second.SetMaxOpenConns(1)
	d, q := queue(t, first)
	other, _ := queue(t, second)
	put(t, d, q, messages("", n)...)
	if err := d.Transact(t.Context(), func(*sql.Tx) error {
		if _, err := second.Exec("DELETE FROM delivery_history"); err == nil {
			t.Error("another connection wrote during a transaction")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}

	var mu sync.Mutex
	claimed := make(map[int64]int)
	var wait sync.WaitGroup
	for i := range 4 {
		wait.Go(func() {
			for more := true; more; {
				d := []*sqlite.Database{d, other}[i%2]
				if err := d.Transact(t.Context(), func(tx *sql.Tx) error {
					if _, err := d.Hold(t.Context(), tx, 1, nil); err != nil { // a read before the first write
						return err
					}
					batch, err := d.Claim(t.Context(), tx, q, delivery.Claim{Token: int64(i + 1), Limit: 10, Lease: time.Minute})
					mu.Lock()
					defer mu.Unlock()
					for _, c := range batch {
						claimed[c.ID]++
					}
					more = len(batch) > 0
					return err
				}); err != nil {
					t.Errorf("claim beside others: %v", err)
					return
				}
			}
		})
	}
	wait.Wait()
	for id, times := range claimed {
		if times != 1 {
			t.Errorf("message %d was claimed %d times", id, times)
		}
	}
	if len(claimed) != n {
		t.Errorf("%d of %d messages were claimed", len(claimed), n)
	}
}

// The application can write even while other goroutines run Transact back to back.
func TestApplicationWritesBetweenTransactions(t *testing.T) {
	t.Parallel()
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	d, q := queue(t, db)
	ctx, stop := context.WithCancel(t.Context())
	begun := make(chan struct{}, 1000)
	var wait sync.WaitGroup
	for range 2 {
		wait.Go(func() {
			for ctx.Err() == nil {
				if err := d.Transact(t.Context(), func(tx *sql.Tx) error {
					begun <- struct{}{}
					_, err := d.Put(t.Context(), tx, q, messages("", 1))
					<-time.After(50 * time.Millisecond)
					return err
				}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	<-begun
	if _, err := db.Exec("CREATE TABLE orders (id INTEGER PRIMARY KEY)"); err != nil {
		t.Errorf("the application cannot write: %v", err)
	}
	stop()
	wait.Wait()
}

// A copy of the files of an open database, which is what a killed process leaves, has all committed messages.
func TestCommitSurvivesKill(t *testing.T) {
	file, copied := filepath.Join(t.TempDir(), "app.db"), filepath.Join(t.TempDir(), "app.db")
	d, q := queue(t, open(t, file))
	all := messages("", 100)
	put(t, d, q, all...)
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(file + suffix)
		if err == nil {
			err = os.WriteFile(copied+suffix, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	d, q = queue(t, open(t, copied))
	for i, r := range put(t, d, q, all...) {
		if r.Answer != delivery.Duplicate || r.State != delivery.StatePending {
			t.Errorf("message %d has receipt %+v", i, r)
		}
	}
}

// endContext is called by the SQL function end_context, to cancel a context during a statement. A timer might fire
// before the statement begins.
var endContext context.CancelFunc

func init() {
	modernc.MustRegisterScalarFunction("end_context", 0, func(*modernc.FunctionContext, []driver.Value) (driver.Value, error) {
		endContext()
		return int64(1), nil
	})
}

// If a handler's context ends while its statement writes, SQLite rolls back the whole transaction, including the writes
// of other handlers. Later statements in it must fail.
func TestInterruptedWriteEndsTransaction(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	d, q := queue(t, db)
	all := messages("", 2)
	err := d.Transact(t.Context(), func(tx *sql.Tx) error {
		if _, err := d.Put(t.Context(), tx, q, all[:1]); err != nil {
			return err
		}
		if err := d.Savepoint(t.Context(), tx, func(tx *sql.Tx) error {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			endContext = cancel
			_, err := tx.ExecContext(ctx, `INSERT INTO delivery_ids
				WITH RECURSIVE n (i) AS (SELECT end_context() UNION ALL SELECT i + 1 FROM n) SELECT i FROM n`)
			return err
		}); !errors.Is(err, context.Canceled) {
			t.Errorf("got error %v from the savepoint", err)
		}
		_, err := d.Put(t.Context(), tx, q, all[1:])
		return err
	})
	if !errors.Is(err, sql.ErrTxDone) {
		t.Errorf("got error %v, want that the transaction is over", err)
	}
	for i, r := range put(t, d, q, all...) {
		if r.Answer != delivery.Accepted {
			t.Errorf("message %d was stored", i)
		}
	}
}

// A handler that ends the shared transaction itself commits nothing, not even what an earlier handler has written.
func TestNothingIsCommittedEarly(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	d, _ := queue(t, db)
	if _, err := db.Exec("CREATE TABLE effects (handler TEXT)"); err != nil {
		t.Fatal(err)
	}
	exec := func(query string) func(*sql.Tx) error {
		return func(tx *sql.Tx) error { _, err := tx.Exec(query); return err }
	}
	for name, handle := range map[string]func(*sql.Tx) error{
		"commits":                (*sql.Tx).Commit,
		"rolls back":             (*sql.Tx).Rollback,
		"commits by a statement": exec("COMMIT"),
		"rolls back and goes on": exec("ROLLBACK; INSERT INTO effects VALUES ('late')"),
		"ignores that time was up": func(tx *sql.Tx) error {
			// On a busy machine the time may be up before the statement begins. Then nothing is rolled back.
			for timeout, effects := 10*time.Millisecond, 1; effects > 0 && timeout < 5*time.Second; timeout *= 2 {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				_, _ = tx.ExecContext(ctx, `INSERT INTO effects WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n`)
				cancel()
				if err := tx.QueryRow("SELECT count(*) FROM effects").Scan(&effects); err != nil {
					return err
				}
			}
			return exec("INSERT INTO effects VALUES ('late')")(tx)
		},
	} {
		if err := d.Transact(t.Context(), func(tx *sql.Tx) error {
			if err := exec("INSERT INTO effects VALUES ('first')")(tx); err != nil {
				return err
			}
			return d.Savepoint(t.Context(), tx, func(tx *sql.Tx) error { _ = handle(tx); return nil })
		}); err == nil {
			t.Errorf("a handler %s: the transaction has no error", name)
		}
		var n int
		if err := db.QueryRow("SELECT count(*) FROM effects").Scan(&n); err != nil || n != 0 {
			t.Errorf("a handler %s: %d effects are there, %v", name, n, err)
		}
	}
	if _, err := db.Exec("INSERT INTO effects VALUES ('of the application')"); err != nil {
		t.Errorf("the application cannot commit on the same connection: %v", err)
	}
}
