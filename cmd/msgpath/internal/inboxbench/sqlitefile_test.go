package inboxbench

import (
	"os"
	"strings"
	"testing"
)

// The benchmark removes its database, so it must refuse a name under which the user has a database or a journal.
func TestNewSQLiteFile(t *testing.T) {
	for _, database := range []string{"sqlite:x.db", "sqlite://x.db"} {
		for _, file := range []string{"x.db", "x.db-wal", "x.db-shm", "x.db-journal"} {
			t.Chdir(t.TempDir())
			path, remove, err := newSQLiteFile(database)
			if path != "x.db" || err != nil {
				t.Fatalf("%s: path %q, error %v; want x.db", database, path, err)
			}
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, _, err := newSQLiteFile(database); err == nil || !strings.Contains(err.Error(), file+" exists") {
				t.Errorf("%s: error %v, want that %s exists", database, err, file)
			}
			if err := remove(); err != nil {
				t.Error(err)
			}
			requireEmpty(t, ".")
		}
	}
}
