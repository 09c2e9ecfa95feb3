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

// After a failed write, the page cache may hold payloads that are not on the disk. So Open must drop a segment from the
// cache before it verifies the latest payloads. The test checks the first payload, which Open does not reread.
func TestOpenDropsSegmentFromPageCache(t *testing.T) {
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

// requireUncached checks that opening the archive called name drops file from the page cache.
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
	const attempts = 20 // the kernel does not drop a page that is in use
	for n := 0; pagecache.Cached(t, file); n++ {
		if n == attempts {
			t.Fatalf("%s stays in the cache, and is not read from the disk", filepath.Base(file))
		}
		if e := openFile(t, Options{}, name); e.Lost() != 0 {
			t.Fatalf("%d rows lost", e.Lost())
		}
	}
}

// Open must also drop the WAL from the page cache. The test keeps the archive open, because otherwise
// SQLite would read the whole WAL back in.
func TestOpenDropsWALFromPageCache(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{Interval: time.Hour}, name)
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	reader := beginReader(t, d) // keeps Open from restarting the WAL and rewriting its start
	defer func() { _ = reader.Rollback() }()
	for i := range 2 { // of the WAL, Open reads pages of the second batch, far from the start
		var rows []archive.Row
		for j := range 1000 {
			rows = append(rows, archivetest.Numbered(uint64(1000*i+j), int64(1000*i+j), 3000))
		}
		mustInsert(t, d, rows)
	}
	requireUncached(t, name+"-wal", name)
}
