package latency

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Percentile returns the nearest-rank percentile of h: the smallest recorded time such that at least percentile % of
// the times do not exceed it. It returns 0 for an empty histogram.
func Percentile(h *hdrhistogram.Histogram, percentile float64) time.Duration {
	n := float64(h.TotalCount())
	if n == 0 {
		return 0
	}
	// The histogram may round a fractional rank down, which can leave out the slowest message, so round up here.
	// Subtracting 1e-6 allows for percentiles like 99.9, which a float64 holds inexactly.
	rank := math.Ceil(percentile*n/100 - 1e-6)
	return time.Duration(min(h.ValueAtQuantile(100*rank/n), h.Max()))
}
