package segments_test

import (
	"testing"

	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
	"github.com/msgpath/msgpath/internal/testutil/pagecache"
)

// Uncache drops an fsynced segment from the page cache, so that the next read comes from the disk.
func TestUncache(t *testing.T) {
	d, file, places := filledDir(t)
	if err := d.Sync(1); err != nil {
		t.Fatal(err)
	}
	requireRead(t, d, places, 45)
	if !pagecache.Cached(t, file) {
		t.Fatal("what was read is not in the cache")
	}
	const attempts = 10_000 // the kernel does not drop a page that is in use
	for n := 0; pagecache.Cached(t, file); n++ {
		if n == attempts {
			t.Fatal("it is in the cache still")
		}
		if err := d.Uncache(1); err != nil {
			t.Fatal(err)
		}
	}
	requireRead(t, d, places, 45)
	if err := d.Uncache(2); err != nil {
		t.Errorf("no segment: %v", err)
	}
	if err := segments.New(file).Uncache(1); err == nil {
		t.Error("no error for a segment in a file")
	}
}
