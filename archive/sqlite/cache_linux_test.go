package sqlite

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil/pagecache"
)

// The system keeps payloads that it could not write as if it had; only the disk
// tells which. So Open looks there: what it does not read itself has left the cache.
func TestOpenReadsTheDisk(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	rows := []archive.Row{archivetest.Numbered(1, 1, 4<<20), archivetest.Numbered(2, 2, 10_000)}
	d := openFile(t, Options{}, name)
	mustInsert(t, d, rows[:1])
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustInsert(t, d, rows[1:])
	requireUncached(t, filepath.Join(PayloadDir(name), "00000001"), name)
}

// requireUncached checks that opening the archive called name removes a file from the cache.
func requireUncached(t *testing.T, file, name string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Read(make([]byte, 1)); err != nil || !pagecache.Cached(t, file) {
		t.Fatalf("what was read is not in the cache: %v", err)
	}
	const attempts = 20 // the system leaves a page that something else is doing with at the moment
	for n := 0; pagecache.Cached(t, file); n++ {
		if n == attempts {
			t.Fatalf("%s stays in the cache, and is not read from the disk", filepath.Base(file))
		}
		if e := openFile(t, Options{}, name); e.Lost() != 0 {
			t.Fatalf("%d rows lost", e.Lost())
		}
	}
}

// The same goes for the log, which SQLite reads again as a whole when nobody else has the file open. Here
// somebody has, and what this Open does not read has left the cache.
func TestOpenReadsTheLogFromTheDisk(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{Interval: time.Hour}, name)
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	reader := beginReader(t, d) // or Open would empty the log, and rewrite its beginning
	defer func() { _ = reader.Rollback() }()
	for i := range 2 { // the second has the latest of all pages that Open reads
		var rows []archive.Row
		for j := range 1000 {
			rows = append(rows, archivetest.Numbered(uint64(1000*i+j), int64(1000*i+j), 3000))
		}
		mustInsert(t, d, rows)
	}
	requireUncached(t, name+"-wal", name)
}
