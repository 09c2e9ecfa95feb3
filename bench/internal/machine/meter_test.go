package machine

import (
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/process/meter"
	"github.com/msgpath/msgpath/verdict"
)

var sink [][]byte // makes a test's allocations escape to the heap

func valueOf(samples []verdict.Sample, metric string) float64 {
	return samples[slices.IndexFunc(samples, func(s verdict.Sample) bool { return s.Metric == metric })].Value
}

// A Meter's samples must match a known load: 2000 allocations, of which 500 stay live, 3 GCs and a 50 ms busy loop.
func TestMeter(t *testing.T) {
	const n, size, kept = 2000, 4096, 500
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // makes the number of GCs exact
	defer func() { sink = nil }()
	sink = make([][]byte, 0, n)
	m, began := NewMeter(2, 0), time.Now()
	m.RecordInitialHeap()
	m.Start()
	for range n {
		sink = append(sink, make([]byte, size))
	}
	m.Sample(n)
	clear(sink[kept:])
	sink = sink[:kept]
	for range 3 {
		runtime.GC()
	}
	_ = m.Time(func() error {
		for work := time.Now(); time.Since(work) < 50*time.Millisecond; {
			runtime.KeepAlive(rand.Uint64())
		}
		return nil
	})
	m.Stop()
	samples := m.Samples(n)
	elapsed := time.Since(began).Seconds()
	for metric, bounds := range map[string][2]float64{ // the memory bounds allow 50 % for the runtime's own allocations
		verdict.Allocations: {1, 1.5},
		verdict.Allocated:   {size, size * 1.5},
		verdict.LiveHeap:    {kept * size * 0.5, kept * size * 1.5},
		verdict.PeakHeap:    {n * size, 1e9},
		verdict.Collections: {3, 3}, // the GCs that RecordInitialHeap and Samples force must not count
		verdict.WallTime:    {0.05 / n, elapsed / n},
		verdict.CPUTime:     {0.001 / n, (elapsed + 0.02) * float64(runtime.NumCPU()) / n},
	} {
		if v := valueOf(samples, metric); v < bounds[0] || v > bounds[1] {
			t.Errorf("%s is %v, want %v", metric, v, bounds)
		}
	}
	heap := slices.DeleteFunc(samples, func(s verdict.Sample) bool { return s.Metric != verdict.HeapBytes })
	if len(heap) != 2 || heap[1].At != n || heap[1].Value < heap[0].Value+n*size*0.5 {
		t.Errorf("heap went %+v over an allocation of %d", heap, n*size)
	}
}

// An allocation in Sample would be charged to the code being measured.
func TestMeterSampleAllocatesNothing(t *testing.T) {
	const samples = 20
	m := NewMeter(samples+1, 0)
	m.Start()
	if n := testing.AllocsPerRun(samples, func() { m.Sample(1) }); n != 0 {
		t.Errorf("a sample makes %v allocations", n)
	}
}

// burnCPU spins until its thread has used d of CPU time, however busy the machine is.
func burnCPU(d time.Duration) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for end := meter.ThreadCPU() + d; meter.ThreadCPU() < end; {
		runtime.KeepAlive(rand.Uint64())
	}
}

func TestMeterChargesBackgroundWorkAndNotTheHarness(t *testing.T) {
	m := NewMeter(1, 0)
	m.Start()
	_ = m.Exclude(func() error {
		done := make(chan struct{})
		go func() { burnCPU(20 * time.Millisecond); close(done) }()
		<-done
		burnCPU(300 * time.Millisecond)
		return nil
	})
	burnCPU(20 * time.Millisecond) // outside Time and Exclude: counts as CPU time, but not as wall time
	m.Stop()
	cpu := m.stopUsage.CPU - m.startUsage.CPU
	if cpu < 35*time.Millisecond || cpu > 300*time.Millisecond || m.wallTime != 0 {
		t.Errorf("CPU time %v, wall time %v, want about 40 ms and none", cpu, m.wallTime)
	}
}
