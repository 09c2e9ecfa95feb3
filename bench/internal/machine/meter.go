package machine

import (
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

// A Meter measures the time and memory that the whole process uses between Start and Stop.
//
// A run consists of slices, which are the calls of Time, and pauses between them. Wall time is the sum of the slices.
// CPU time and allocations also include the pauses, in which the garbage collector and heartbeats keep running.
// The meter stops the world only between slices, and allocates nothing unless it takes more heap samples than
// NewMeter made room for.
type Meter struct {
	wall         time.Duration
	began        usage // the reading at Start, plus what Exclude has deducted
	ended        usage
	liveBefore   uint64 // live heap bytes before the run
	ballastBytes int
	stats        runtime.MemStats
	heapMetric   []metrics.Sample
	heapSamples  []verdict.Sample // samples of verdict.HeapBytes, which include dead objects that are not yet swept
}

// usage is a reading of the process's cumulative CPU time, allocations and GC cycles.
type usage struct {
	cpu            time.Duration
	bytes, objects uint64
	collections    uint32
}

// NewMeter returns a meter with room for the given number of heap samples. It subtracts ballastBytes, the size of
// the benchmark's GC ballast, from each of them.
func NewMeter(samples, ballastBytes int) *Meter {
	m := &Meter{
		ballastBytes: ballastBytes,
		heapMetric:   []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}},
		heapSamples:  make([]verdict.Sample, 0, samples+1),
	}
	metrics.Read(m.heapMetric) // the first reading sets up the runtime's own tables
	return m
}

func (m *Meter) readUsage() usage {
	runtime.ReadMemStats(&m.stats)
	return usage{processCPU(), m.stats.TotalAlloc, m.stats.Mallocs, m.stats.NumGC}
}

func (m *Meter) liveHeap() uint64 {
	collectGarbage()
	runtime.ReadMemStats(&m.stats)
	return m.stats.HeapAlloc
}

// Settle collects the garbage of the set-up, notes the size of the live heap, and takes the first heap sample.
func (m *Meter) Settle() {
	m.liveBefore = m.liveHeap()
	m.Sample(0)
}

// Start begins the measurement.
func (m *Meter) Start() { m.began = m.readUsage() }

// Stop ends the measurement.
func (m *Meter) Stop() { m.ended = m.readUsage() }

// Time calls slice, and adds the duration of the call to the wall time.
func (m *Meter) Time(slice func() error) error {
	began := time.Now()
	err := slice()
	m.wall += time.Since(began)
	return err
}

// Exclude calls work, which belongs to the harness, and deducts its cost from the run. Only the calling thread's CPU
// time is deducted, because other threads are meanwhile finishing the previous slice's work.
// Allocations can be read only for the whole process, so the nodes must be idle.
func (m *Meter) Exclude(work func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpu, before := threadCPU(), m.readUsage()
	err := work()
	after := m.readUsage()
	m.began.cpu += threadCPU() - cpu
	m.began.bytes += after.bytes - before.bytes
	m.began.objects += after.objects - before.objects
	return err
}

// Sample records the heap size after the given number of deliveries. It takes a few microseconds and does not stop
// the world.
func (m *Meter) Sample(delivered int) {
	metrics.Read(m.heapMetric)
	m.heapSamples = append(m.heapSamples, verdict.Sample{
		Metric: verdict.HeapBytes, At: float64(delivered),
		Value: float64(m.heapMetric[0].Value.Uint64()) - float64(m.ballastBytes),
	})
}

// Samples returns the run's metrics, followed by its heap samples. Times and allocations are divided by messages.
// Call Samples after Stop.
func (m *Meter) Samples(messages int) []verdict.Sample {
	n := float64(messages)
	peak := 0.0
	for _, h := range m.heapSamples {
		peak = max(peak, h.Value)
	}
	return append([]verdict.Sample{
		{Metric: verdict.CPUTime, Value: max(0, m.ended.cpu-m.began.cpu).Seconds() / n},
		{Metric: verdict.WallTime, Value: m.wall.Seconds() / n},
		{Metric: verdict.Allocated, Value: float64(m.ended.bytes-m.began.bytes) / n},
		{Metric: verdict.Allocations, Value: float64(m.ended.objects-m.began.objects) / n},
		{Metric: verdict.PeakHeap, Value: peak},
		{Metric: verdict.LiveHeap, Value: float64(m.liveHeap()) - float64(m.liveBefore)},
		{Metric: verdict.Collections, Value: float64(m.ended.collections - m.began.collections)},
	}, m.heapSamples...)
}
