package inboxbench

import (
	"context"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/msgpath/msgpath/internal/base/latency"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

// callStats describes a series of calls: how many there were, how long the series took, and how long each call took.
type callStats struct {
	n         int
	elapsed   time.Duration
	latencies *timings // nil if the individual calls were not timed
	err       error
}

// timeCalls calls call(0) to call(n-1) from callers goroutines, and returns when all calls have returned. After an
// error it starts no more calls.
func timeCalls(ctx context.Context, callers, n int, call func(i int) error) callStats {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c := callStats{latencies: newTimings()}
	next := make(chan int, n)
	for i := range n {
		next <- i
	}
	close(next)
	began := time.Now()
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for i := range next {
				if ctx.Err() != nil {
					return
				}
				callBegan := time.Now()
				if err := call(i); err != nil {
					fail(err)
				}
				c.latencies.Record(time.Since(callBegan))
			}
		})
	}
	wg.Wait()
	c.n = c.latencies.Count()
	c.elapsed = time.Since(began)
	c.err = context.Cause(ctx)
	return c
}

// add merges other into c, and returns other.err.
func (c *callStats) add(other callStats) error {
	c.n += other.n
	c.elapsed += other.elapsed
	if c.latencies == nil {
		c.latencies = other.latencies
	} else if other.latencies != nil {
		c.latencies.histogram.Merge(other.latencies.histogram)
	}
	return other.err
}

func (c callStats) measuredResult() result.Measured {
	return result.Measured{PerSecond: result.PerSecond(c.n, c.elapsed), LatencyMs: c.latencies.percentiles()}
}

// acceptResult converts c to a result.Accept.
func (c callStats) acceptResult() result.Accept {
	return result.Accept{
		ElapsedMs: result.Milliseconds(c.elapsed), RequestsPerSecond: result.PerSecond(c.n, c.elapsed),
		LatencyMs: c.latencies.percentiles(),
	}
}

// timings is a latency histogram with three significant digits. Several goroutines may call Record concurrently.
type timings struct {
	mu        sync.Mutex
	histogram *hdrhistogram.Histogram
}

const maxLatency = time.Hour // longer times are recorded as maxLatency

func newTimings() *timings { return &timings{histogram: hdrhistogram.New(1, int64(maxLatency), 3)} }

func (t *timings) Record(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.histogram.RecordValue(int64(min(max(d, 0), maxLatency))) // fails only for a value out of range
}

// reset discards all recorded times.
func (t *timings) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.histogram.Reset()
}

// Count returns the number of recorded times. It takes no lock, so it must not run concurrently with Record.
func (t *timings) Count() int { return int(t.histogram.TotalCount()) }

// percentiles returns p50, p95 and p99 in milliseconds, or nil if t is nil or empty.
func (t *timings) percentiles() result.Latency {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Count() == 0 {
		return nil
	}
	at := func(percentile float64) float64 {
		return result.Milliseconds(latency.Percentile(t.histogram, percentile))
	}
	return result.Latency{"p50": at(50), "p95": at(95), "p99": at(99)}
}
