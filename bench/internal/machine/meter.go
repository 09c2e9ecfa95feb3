package machine

import (
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/msgpath/msgpath/internal/process/meter"
	"github.com/msgpath/msgpath/verdict"
)

// A Meter measures the time and memory that the whole process uses between Start and Stop.
//
// A run is timed in slices, each of which is one call of Time. The reported wall time is the sum of the slices. CPU
// time and allocations also include the pauses between slices, in which the garbage collector and gossipsub's
// heartbeats keep running. The meter stops the world only between slices. It allocates nothing unless it takes more
// heap samples than NewMeter made room for.
type Meter struct {
	wallTime       time.Duration
	startUsage     meter.Usage // the reading at Start, plus all that Exclude has deducted from the run
	stopUsage      meter.Usage
	liveHeapBefore uint64 // live heap bytes before the run
	ballastBytes   int
	memStats       runtime.MemStats
	heapMetric     []metrics.Sample
	heapSamples    []verdict.Sample // heap sizes, including dead objects that are not yet swept
}

// NewMeter returns a meter with room for the given number of heap samples. It subtracts ballastBytes from each sample.
// The ballast is memory that the benchmark keeps allocated so that the garbage collector runs less often.
func NewMeter(samples, ballastBytes int) *Meter {
	m := &Meter{
		ballastBytes: ballastBytes,
		heapMetric:   []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}},
		heapSamples:  make([]verdict.Sample, 0, samples+1),
	}
	metrics.Read(m.heapMetric) // the first reading sets up the runtime's own tables
	return m
}

func (m *Meter) liveHeap() uint64 {
	collectGarbage()
	runtime.ReadMemStats(&m.memStats)
	return m.memStats.HeapAlloc
}

// RecordInitialHeap collects the garbage left by the benchmark's set-up, records the live heap's size, and takes the
// first sample.
func (m *Meter) RecordInitialHeap() {
	m.liveHeapBefore = m.liveHeap()
	m.Sample(0)
}

// Start begins the measurement.
func (m *Meter) Start() { m.startUsage = meter.Read() }

// Stop ends the measurement.
func (m *Meter) Stop() { m.stopUsage = meter.Read() }

// Time calls slice, and adds the duration of the call to the wall time.
func (m *Meter) Time(slice func() error) error {
	began := time.Now()
	err := slice()
	m.wallTime += time.Since(began)
	return err
}

// Exclude calls work, such as the preparation of the next messages, and deducts its CPU time and allocations from the
// run. Only the calling thread's CPU time is deducted, because other threads may still be finishing the work of the
// previous slice. Allocations can be read only for the whole process, so the benchmark's nodes must be idle.
func (m *Meter) Exclude(work func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpu := meter.ThreadCPU()
	before := meter.Read()
	err := work()
	after := meter.Read()
	m.startUsage.CPU += meter.ThreadCPU() - cpu
	m.startUsage.Bytes += after.Bytes - before.Bytes
	m.startUsage.Objects += after.Objects - before.Objects
	return err
}

// Sample records the current heap size, labelled with the number of messages delivered so far. It takes a few
// microseconds and does not stop the world.
func (m *Meter) Sample(delivered int) {
	metrics.Read(m.heapMetric)
	m.heapSamples = append(m.heapSamples, verdict.Sample{
		Metric: verdict.HeapBytes, At: float64(delivered),
		Value: float64(m.heapMetric[0].Value.Uint64()) - float64(m.ballastBytes),
	})
}

// Samples returns the run's metrics, followed by its heap samples. Times and allocations are per message, and messages
// is the number of messages in the run. Call Samples after Stop.
func (m *Meter) Samples(messages int) []verdict.Sample {
	n := float64(messages)
	peak := 0.0
	for _, h := range m.heapSamples {
		peak = max(peak, h.Value)
	}
	return append([]verdict.Sample{
		{Metric: verdict.CPUTime, Value: max(0, m.stopUsage.CPU-m.startUsage.CPU).Seconds() / n},
		{Metric: verdict.WallTime, Value: m.wallTime.Seconds() / n},
		{Metric: verdict.Allocated, Value: float64(m.stopUsage.Bytes-m.startUsage.Bytes) / n},
		{Metric: verdict.Allocations, Value: float64(m.stopUsage.Objects-m.startUsage.Objects) / n},
		{Metric: verdict.PeakHeap, Value: peak},
		{Metric: verdict.LiveHeap, Value: float64(m.liveHeap()) - float64(m.liveHeapBefore)},
		{Metric: verdict.Collections, Value: float64(m.stopUsage.GCCycles - m.startUsage.GCCycles)},
	}, m.heapSamples...)
}
