package diff

import (
	"math"
	"slices"

	"github.com/aclements/go-moremath/stats"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// areInterleaved reports whether the records were measured in alternation, so that runs with the same number are pairs.
func areInterleaved(before, after *verdict.Record) bool {
	id := before.Environment[verdict.Pairing]
	return id != "" && id == after.Environment[verdict.Pairing]
}

// pairedTest is a t-test on the 10 % trimmed mean of the log ratios of pairs (Tukey and
// McLaughlin). Trimming keeps one disturbed pair from hiding a change.
type pairedTest struct {
	mean, standardError float64
	distribution        stats.TDist
}

// newPairedTest returns nil unless there are enough pairs of values and all values are positive.
func newPairedTest(values runValues) *pairedTest {
	n := len(values.before)
	if n < rule.MinPairs || n != len(values.after) || min(slices.Min(values.before), slices.Min(values.after)) <= 0 {
		return nil
	}
	logs := make([]float64, n)
	for i := range logs {
		logs[i] = math.Log(values.after[i] / values.before[i])
	}
	slices.Sort(logs)
	kept := logs[n/10 : n-n/10]
	for i, v := range logs { // winsorize
		logs[i] = min(max(v, kept[0]), kept[len(kept)-1])
	}
	numKept := float64(len(kept))
	return &pairedTest{
		mean:          stats.Mean(kept),
		standardError: math.Sqrt(stats.Variance(logs) * float64(n-1) / (numKept * (numKept - 1))),
		distribution:  stats.TDist{V: numKept - 1},
	}
}

// pValue returns the probability that identical builds differ this much or more.
func (t *pairedTest) pValue() float64 {
	if t.mean == 0 {
		return 1
	}
	return 2 * t.distribution.CDF(-math.Abs(t.mean)/t.standardError)
}

// minDetectableRise returns the smallest slowdown, in percent, whose p-value would be below alpha.
func (t *pairedTest) minDetectableRise(alpha float64) int {
	return 1 + int(100*math.Expm1(stats.InvCDF(t.distribution)(1-alpha/2)*t.standardError))
}
