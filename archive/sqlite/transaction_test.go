package sqlite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

func TestRefusedRowStoresNoneOfItsBatch(t *testing.T) {
	d, err := Open(t.Context(), Memory)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	if _, err := d.writer.ExecContext(t.Context(), `CREATE TRIGGER refuse BEFORE INSERT ON messages
		WHEN NEW.timestamp = 3 BEGIN SELECT RAISE(ABORT, 'three is refused'); END`); err != nil {
		t.Fatal(err)
	}
	var rows []archive.Row
	for i := range 6 {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 8))
	}
	_, err = d.Insert(t.Context(), rows)
	if err == nil || !strings.Contains(err.Error(), "three is refused") ||
		!strings.Contains(err.Error(), rows[3].Key.Hash.String()) {
		t.Fatalf("got error %v, want SQLite's and the row's hash", err)
	}
	for _, row := range rows {
		if _, err := archive.Get(t.Context(), d, row.Key.Hash); !errors.Is(err, archive.ErrNotFound) {
			t.Fatalf("row %d of a refused batch: %v", row.Key.Timestamp, err)
		}
	}
	if fresh, err := d.Insert(t.Context(), rows[:3]); err != nil || !fresh[0] {
		t.Fatalf("insert afterwards: %v, %v", fresh, err)
	}
}

// A failed COMMIT may leave its transaction open. Without a rollback, no later transaction could begin.
func TestRefusedCommitIsRolledBack(t *testing.T) {
	d, err := Open(t.Context(), Memory)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	if _, err := d.writer.ExecContext(t.Context(), `PRAGMA foreign_keys = ON;
		CREATE TABLE orphans (id INTEGER PRIMARY KEY, parent REFERENCES orphans DEFERRABLE INITIALLY DEFERRED);
		CREATE TRIGGER orphan AFTER INSERT ON messages WHEN NEW.timestamp = 1 BEGIN INSERT INTO orphans VALUES (1, 2); END`); err != nil {
		t.Fatal(err)
	}
	rows := []archive.Row{archivetest.Numbered(0, 0, 8), archivetest.Numbered(1, 1, 8)}
	if _, err := d.Insert(t.Context(), rows); err == nil || !strings.Contains(err.Error(), "FOREIGN KEY") {
		t.Fatalf("got error %v, want a foreign key violation at COMMIT", err)
	}
	if fresh, err := d.Insert(t.Context(), rows[:1]); err != nil || !fresh[0] {
		t.Fatalf("insert afterwards: %v, %v", fresh, err)
	}
}

// Transactions must take the write lock when they begin. Otherwise, if two handles both read and then write, SQLite
// fails one at once, whatever the busy timeout (mattn/go-sqlite3#274).
func TestReadThenWriteIsNotRefused(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	var wait sync.WaitGroup
	for h := range 2 {
		d, err := Open(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		wait.Go(func() {
			for range 50 {
				if err := readThenWrite(t.Context(), d); err != nil {
					t.Errorf("handle %d: %v", h, err)
					return
				}
			}
		})
	}
	wait.Wait()
}

func readThenWrite(ctx context.Context, d *Database) error {
	tx, err := d.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	var n int
	if err := tx.QueryRowContext(ctx, "SELECT count(*) FROM messages").Scan(&n); err != nil {
		return err
	}
	hash := fmt.Appendf(nil, "%032d", n)
	if _, err := tx.ExecContext(ctx, writerSQL[insertRow], n, hash, "", "", 1, nil, nil, nil, nil, []byte{}, nil, nil, nil, nil, 0); err != nil {
		return err
	}
	return tx.Commit()
}
