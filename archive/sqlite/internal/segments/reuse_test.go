package segments_test

import (
	"bytes"
	"path/filepath"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
)

func TestPayloadOutlastsTheNextRead(t *testing.T) {
	d, _, places := filledDir(t)
	first, err := d.Read(places[9])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Read(places[8]); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first, payload(9)) {
		t.Errorf("the first payload has become %v", first)
	}
}

// Large appends pass through a buffer. No two may use it at once, whether in one Dir or in several.
func TestConcurrentLargeAppends(t *testing.T) {
	const folders, writers, appends = 2, 4, 4
	var all sync.WaitGroup
	for folder := range folders {
		d := segments.New(filepath.Join(t.TempDir(), "payloads"))
		t.Cleanup(func() {
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		})
		for writer := range writers {
			all.Go(func() {
				data := bytes.Repeat([]byte{byte(1 + folder*writers + writer)}, segments.DirectBytes)
				at := segments.Place{Segment: int64(1 + writer), Length: int64(len(data)), Checksum: segments.Checksum(data)}
				for range appends {
					if err := d.Append(at, data); err != nil {
						t.Error(err)
					} else if _, err := d.Read(at); err != nil {
						t.Error(err)
					}
					at.Offset = at.End()
				}
			})
		}
	}
	all.Wait()
}

// A second Close must not unmap the write buffer again: its address may have been reused.
func TestSecondCloseAfterLargeAppend(t *testing.T) {
	d := segments.New(filepath.Join(t.TempDir(), "payloads"))
	if err := d.Append(segments.Place{Segment: 1}, make([]byte, segments.DirectBytes)); err != nil {
		t.Error(err)
	}
	for range 2 {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}
