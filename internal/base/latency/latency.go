package latency

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Percentile returns the nearest-rank percentile of the times in h. For example, Percentile(h, 99) is the smallest
// recorded time that is greater than or equal to at least 99 % of the times. It returns 0 for an empty histogram.
func Percentile(h *hdrhistogram.Histogram, percentile float64) time.Duration {
	n := float64(h.TotalCount())
	if n == 0 {
		return 0
	}
	// Round the rank up here, because the histogram may round it down: the 99th percentile of 51 times has rank 50.49,
	// and must be the 51st time. Subtracting 1e-6 keeps a whole rank from being rounded up when the percentile, like
	// 99.9, is inexact as a float64.
	rank := math.Ceil(percentile*n/100 - 1e-6)
	return time.Duration(min(h.ValueAtQuantile(100*rank/n), h.Max()))
}
