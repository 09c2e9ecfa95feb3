package sqlite_test

import (
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil"
)

func TestDamage(t *testing.T) {
	t.Parallel()
	archivetest.ExerciseDamage(t, func(t *testing.T) (archive.Backend, *sql.DB) {
		name := filepath.Join(testutil.MemoryDir(t), "archive.db")
		d := open(t, name)
		db, err := sql.Open("sqlite", "file:"+name+"?_pragma=busy_timeout(10000)")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		return d, db
	})
}
