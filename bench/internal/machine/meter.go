package machine

import (
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

// A Meter measures what the process spends between start and stop, whichever goroutine does
// the work. CPU time and allocations include the pauses between slices, where the garbage
// collector and heartbeats go on; wall time is the sum of the slices. The meter stops the world
// only between slices, and allocates nothing unless it takes more samples than it was made for.
type Meter struct {
	wall    time.Duration
	began   usage // moved forward by excluded work
	ended   usage
	live    uint64 // heap bytes before the run
	ballast int
	stats   runtime.MemStats
	probe   []metrics.Sample
	heap    []verdict.Sample // verdict.HeapBytes, with dead objects that are not yet swept
}

// usage is a reading of counters that only grow.
type usage struct {
	cpu            time.Duration
	bytes, objects uint64
	collections    uint32
}

// NewMeter returns a meter with room for so many samples of a heap that holds a ballast.
func NewMeter(samples, ballast int) *Meter {
	m := &Meter{ballast: ballast, probe: []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}, heap: make([]verdict.Sample, 0, samples+1)}
	metrics.Read(m.probe) // the first reading sets up the runtime's own tables
	return m
}

func (m *Meter) read() usage {
	runtime.ReadMemStats(&m.stats)
	return usage{processCPU(), m.stats.TotalAlloc, m.stats.Mallocs, m.stats.NumGC}
}

func (m *Meter) liveHeap() uint64 {
	collect()
	runtime.ReadMemStats(&m.stats)
	return m.stats.HeapAlloc
}

// Settle collects the garbage of the set-up.
func (m *Meter) Settle() {
	m.live = m.liveHeap()
	m.Sample(0)
}

// Start begins the measurement.
func (m *Meter) Start() { m.began = m.read() }

// Stop ends it.
func (m *Meter) Stop() { m.ended = m.read() }

// Time adds a slice to the wall time.
func (m *Meter) Time(slice func() error) error {
	began := time.Now()
	err := slice()
	m.wall += time.Since(began)
	return err
}

// Exclude does work of the harness without charging it to the run. Only this thread's CPU
// Time is deducted: what other threads do meanwhile is left over from the previous slice.
// Allocations can be read only for the whole process, so the nodes must be idle.
func (m *Meter) Exclude(work func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpu, before := threadCPU(), m.read()
	err := work()
	after := m.read()
	m.began.cpu += threadCPU() - cpu
	m.began.bytes += after.bytes - before.bytes
	m.began.objects += after.objects - before.objects
	return err
}

// Sample records the heap. It takes a few microseconds and does not stop the world.
func (m *Meter) Sample(delivered int) {
	metrics.Read(m.probe)
	m.heap = append(m.heap, verdict.Sample{Metric: verdict.HeapBytes, At: float64(delivered), Value: float64(m.probe[0].Value.Uint64()) - float64(m.ballast)})
}

// Samples returns what a stopped run of so many messages has spent.
func (m *Meter) Samples(messages int) []verdict.Sample {
	n, peak := float64(messages), 0.0
	for _, h := range m.heap {
		peak = max(peak, h.Value)
	}
	return append([]verdict.Sample{
		{Metric: verdict.CPUTime, Value: max(0, m.ended.cpu-m.began.cpu).Seconds() / n},
		{Metric: verdict.WallTime, Value: m.wall.Seconds() / n},
		{Metric: verdict.Allocated, Value: float64(m.ended.bytes-m.began.bytes) / n},
		{Metric: verdict.Allocations, Value: float64(m.ended.objects-m.began.objects) / n},
		{Metric: verdict.PeakHeap, Value: peak},
		{Metric: verdict.LiveHeap, Value: float64(m.liveHeap()) - float64(m.live)},
		{Metric: verdict.Collections, Value: float64(m.ended.collections - m.began.collections)},
	}, m.heap...)
}
