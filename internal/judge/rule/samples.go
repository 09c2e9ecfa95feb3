package rule

import (
	"math"
	"slices"

	"github.com/aclements/go-moremath/stats"
)

// AllocationsRose reports whether sampled allocations, or allocated bytes, per operation rose. It compares medians, so
// that a cold first run does not matter. It also compares quartiles, so that widely scattered runs are not a rise.
func AllocationsRose(before, after []float64, inBytes bool) bool {
	rise := median(after) - median(before)
	return rise > allocationTolerance(median(before), inBytes) && isMostlyAbove(after, before)
}

// AllocationsFell is the counterpart of [AllocationsRose], with the same tolerance.
func AllocationsFell(before, after []float64, inBytes bool) bool {
	fall := median(before) - median(after)
	return fall > allocationTolerance(median(before), inBytes) && isMostlyAbove(before, after)
}

// IsNetworkNoise reports whether scheduling alone can explain the difference between before and after, which are the
// median allocations, or allocated bytes, of runs with several nodes. Scheduling decides how large the nodes' batches
// are, and how often a buffer pool has to allocate.
func IsNetworkNoise(before, after float64, inBytes bool) bool {
	// Each tolerance is a share of before. It lies between the noise of msgpath's multi-node benchmark "macro" and the
	// smallest rise that a regression causes there. That rise is smallest when the benchmark runs its code
	// variant "baseline".
	const (
		networkCountTolerance = 0.20 // the noise is 7 %; a log line adds 33 %
		networkBytesTolerance = 0.07 // the noise is 4 %; a copy adds 11 %
	)
	if inBytes {
		return math.Abs(after-before) <= networkBytesTolerance*before
	}
	return math.Abs(after-before) <= networkCountTolerance*before
}

// allocationTolerance returns the tolerance per operation: a share of baseline, but at least a fixed amount.
func allocationTolerance(baseline float64, inBytes bool) float64 {
	const (
		allocationCountTolerance = 0.01
		setUpBytes               = 16 // go test spreads a benchmark's set-up over its iterations
	)
	if inBytes {
		return max(allocatedBytesTolerance*baseline, setUpBytes)
	}
	return max(allocationCountTolerance*baseline, halfEvent)
}

func median(values []float64) float64 { return stats.Sample{Xs: values}.Quantile(0.5) }

// isMostlyAbove reports whether the lower quartile of runs is above the upper quartile of others.
func isMostlyAbove(runs, others []float64) bool {
	runs = slices.Sorted(slices.Values(runs))
	others = slices.Sorted(slices.Values(others))
	lowerQuartile := runs[len(runs)/4]
	upperQuartile := others[len(others)-1-(len(others)+1)/4]
	return lowerQuartile > upperQuartile
}

// Alpha is the significance level for times: the probability that a comparison calls any of its series slower or
// faster although nothing has changed.
const Alpha = 0.01

// MinPairs is the minimum number of pairs of interleaved runs that gives a meaningful variance.
const MinPairs = 4

// TimeIsMaterial reports whether a statistically significant ratio of two times is large enough to count as a change.
// A difference under 1 % is more likely to come from the measurement than from the code.
func TimeIsMaterial(ratio float64) bool { return math.Abs(ratio-1) > 0.01 }
