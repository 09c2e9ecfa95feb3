package segments_test

import (
	"testing"

	"github.com/msgpath/msgpath/archive/segments"
	"github.com/msgpath/msgpath/internal/testutil/pagecache"
)

// What is on the disk leaves the cache, and is read from the disk after that.
func TestUncache(t *testing.T) {
	d, file, places := appended(t)
	if err := d.Sync(1); err != nil {
		t.Fatal(err)
	}
	requireRead(t, d, places, 45)
	if !pagecache.Cached(t, file) {
		t.Fatal("what was read is not in the cache")
	}
	const attempts = 10_000 // the kernel leaves a page that is in use at the moment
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
