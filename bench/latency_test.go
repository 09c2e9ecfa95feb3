package bench

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A reported percentile must equal the exact one, taken from the sorted values, or exceed it by at most 0.1 %.
func TestLatencies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Int64Range(0, maxLatency.Nanoseconds()), 1, 300).Draw(t, "ns")
		l := newLatencies()
		for _, ns := range values {
			l.Record(time.Duration(ns))
		}
		slices.Sort(values)
		for _, percent := range []int{50, 99, 100} {
			got, exact := l.At(float64(percent)).Nanoseconds(), values[max((len(values)*percent+99)/100, 1)-1]
			if got < exact || got > exact+exact/1000+1 {
				t.Fatalf("p%d of %d values is %d, want %d", percent, len(values), got, exact)
			}
		}
	})
	l := newLatencies()
	if l.At(50) != 0 || l.Count() != 0 {
		t.Errorf("empty: p50 %v, count %d", l.At(50), l.Count())
	}
	l.Record(-time.Second)
	l.Record(2 * maxLatency)
	if l.At(50) != 0 || l.At(100) < maxLatency || l.At(100) > maxLatency*1001/1000 {
		t.Errorf("out of bounds: %v and %v, want 0 and 1 h", l.At(50), l.At(100))
	}
}

// A percentile's rank must be rounded up, not to the nearest integer. The two differ only for some sample sizes (the
// p99 of 51 values has rank 50.49), so the test tries every size up to 2000.
func TestLatencyRanks(t *testing.T) {
	l := newLatencies()
	for n := 1; n <= 2000; n++ { // each value equals its rank, and is small enough to be stored exactly
		l.Record(time.Duration(n))
		for _, permille := range []int{500, 900, 990, 999, 1000} {
			percentile := float64(permille) / 10
			if got, want := l.At(percentile), time.Duration((n*permille+999)/1000); got != want {
				t.Fatalf("p%g of %d values has rank %d, want %d", percentile, n, got, want)
			}
		}
	}
}
