package inbox

import (
	"context"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/msgpath/msgpath/bench/internal/latency"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

// calls are the times of a number of equal calls.
type calls struct {
	n       int
	elapsed time.Duration
	times   *timings // nil: not measured
	err     error
}

// timeCalls makes n calls from a number of callers, and returns after the last one. After an error
// it makes no more.
func timeCalls(ctx context.Context, callers, n int, call func(i int) error) calls {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c, next := calls{times: newTimings()}, make(chan int, n)
	for i := range n {
		next <- i
	}
	close(next)
	began := time.Now()
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for i := range next {
				if ctx.Err() != nil {
					return
				}
				at := time.Now()
				if err := call(i); err != nil {
					fail(err)
				}
				c.times.Record(time.Since(at))
			}
		})
	}
	running.Wait()
	c.n, c.elapsed, c.err = c.times.Count(), time.Since(began), context.Cause(ctx)
	return c
}

// add adds other calls, and returns their error.
func (c *calls) add(other calls) error {
	c.n, c.elapsed = c.n+other.n, c.elapsed+other.elapsed
	if c.times == nil {
		c.times = other.times
	} else if other.times != nil {
		c.times.histogram.Merge(other.times.histogram)
	}
	return other.err
}

func (c calls) measured() result.Measured {
	return result.Measured{PerSecond: result.PerSecond(c.n, c.elapsed), LatencyMs: c.times.percentiles()}
}

// accept returns the calls as a result has them.
func (c calls) accept() result.Accept {
	return result.Accept{
		ElapsedMs: result.Milliseconds(c.elapsed), RequestsPerSecond: result.PerSecond(c.n, c.elapsed),
		LatencyMs: c.times.percentiles(),
	}
}

// timings is a latency histogram that several goroutines record to, with three significant digits.
type timings struct {
	mu        sync.Mutex
	histogram *hdrhistogram.Histogram
}

const maxLatency = time.Hour

func newTimings() *timings { return &timings{histogram: hdrhistogram.New(1, int64(maxLatency), 3)} }

func (t *timings) Record(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.histogram.RecordValue(int64(min(max(d, 0), maxLatency))) // fails only out of bounds
}

// Count may be called once recording has ended.
func (t *timings) Count() int { return int(t.histogram.TotalCount()) }

// percentiles returns nil if there are no times.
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
