package segments

import (
	"sync"
	"sync/atomic"
	"testing"
)

// BenchmarkAppend appends 640 KiB at a time to a segment. It compares the write buffer that a Dir uses on this system
// with one on Go's heap, with and without busy goroutines. Run it on a quiet machine with 2 cores, with about -cpu=4
// -count=5, so that the busy goroutines do not take all of GOMAXPROCS.
func BenchmarkAppend(b *testing.B) {
	systemBuffer := newBuffer
	defer func() { newBuffer = systemBuffer }()
	for _, memory := range []struct {
		name string
		new  func() ([]byte, func() error)
	}{{"huge page", systemBuffer}, {"small pages", heapBuffer}} {
		for _, busy := range []struct {
			name       string
			goroutines int
		}{{"idle", 0}, {"busy", 2}} {
			b.Run(memory.name+"/"+busy.name, func(b *testing.B) {
				newBuffer = memory.new
				defer burnCPU(busy.goroutines)()
				benchmarkAppend(b)
			})
		}
	}
}

func benchmarkAppend(b *testing.B) {
	d := New(b.TempDir())
	defer func() {
		if err := d.Close(); err != nil {
			b.Error(err)
		}
	}()
	payload := make([]byte, 640<<10)
	b.SetBytes(int64(len(payload)))
	place := Place{Segment: 1}
	for b.Loop() {
		if err := d.Append(place, payload); err != nil {
			b.Fatal(err)
		}
		place.Offset += int64(len(payload))
	}
}

// burnCPU runs busy loops in goroutines until stop is called.
func burnCPU(goroutines int) (stop func()) {
	var done atomic.Bool
	var sum atomic.Uint64
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for x := uint64(1); !done.Load(); {
				for range 10_000 {
					x = x*6364136223846793005 + 1
				}
				sum.Store(x)
			}
		})
	}
	return func() {
		done.Store(true)
		all.Wait()
	}
}
