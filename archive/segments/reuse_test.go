package segments_test

import (
	"bytes"
	"path/filepath"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/archive/segments"
)

func TestPayloadOutlastsTheNextRead(t *testing.T) {
	d, _, places := appended(t)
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

// Large appends pass through a buffer, which each must have to itself: within a folder, and among folders.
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

// The buffer may be mapped memory, whose address can have another owner by the second Close.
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
