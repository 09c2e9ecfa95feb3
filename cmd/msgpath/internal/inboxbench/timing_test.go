package inboxbench

import (
	"testing"
	"time"
)

// The p99 of 51 durations has rank 50.49, which must be rounded up to the slowest one.
func TestPercentilesIncludeTheSlowestCall(t *testing.T) {
	times := newTimings()
	for range 50 {
		times.Record(time.Millisecond)
	}
	times.Record(time.Second)
	if got := times.percentiles(); got["p95"] > 1.01 || got["p99"] < 1000 {
		t.Errorf("got %v ms, want a p95 of 1 and a p99 of 1000", got)
	}
}
