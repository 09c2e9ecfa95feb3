package selftest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aclements/go-moremath/mathx"
	"github.com/aclements/go-moremath/stats"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// The rate at which A/A comparisons report a slowdown has two bounds. To show that it is
// below diff's nominal rate would take thousands of comparisons, so that one can only be refuted.
const (
	nominalAlarms = 0.01 // fails if the whole interval is above it
	maxAlarms     = 0.05 // passes only if the whole interval is below it
)

// While neither bound decides, comparisons go on in batches. After 400 the interval is too
// narrow to contain both.
const batch = 100

// alarms counts A/A comparisons, and those in which a count or a time was called worse.
type alarms struct{ compared, counts, times int }

func (a alarms) exitCode() int {
	switch low, high := a.interval(); {
	case a.counts > 0 || low > nominalAlarms:
		return verdict.ExitFailed
	case high > maxAlarms:
		return verdict.ExitUnexamined
	}
	return verdict.ExitOK
}

// likeRuns are the runs of one comparison: six for each of two sides, alternating.
const likeRuns = 12

// comparisonsAtOnce share one call of bench.
const comparisonsAtOnce = 10

// compareLike makes n comparisons of runs of the same code. Each run is a worker process, as in a user's benchmark.
func (s *selftest) compareLike(ctx context.Context, a *alarms, n int, progress *bench.Progress) error {
	for ; n > 0; n -= comparisonsAtOnce {
		runs := likeRuns * min(n, comparisonsAtOnce)
		all, err := s.bench(ctx, s.options.Program, append([]string{bench.Micro, "--path=zerocopy", "--archive=memory", fmt.Sprint("--runs=", runs)}, smallFlags...)...)
		if err != nil {
			return fmt.Errorf("selftest: A/A comparison: %w", err)
		}
		for i := range runs / likeRuns {
			progress.Step("A/A comparisons")
			if err := a.compare(all.Only(func(_ verdict.Series, run int) bool { return (run-1)/likeRuns == i })); err != nil {
				return err
			}
		}
	}
	return nil
}

// compare compares the even runs with the odd ones.
func (a *alarms) compare(all verdict.Record) error {
	for _, run := range all.Runs {
		if run.Unusable != "" {
			return fmt.Errorf("selftest: A/A comparison: %s", run.Unusable)
		}
	}
	even := all.Only(func(_ verdict.Series, run int) bool { return run%2 == 0 })
	odd := all.Only(func(_ verdict.Series, run int) bool { return run%2 == 1 })
	if !detectsSlowdown(even, odd) {
		return errors.New("selftest: diff missed a slowdown planted in the runs of an A/A comparison")
	}
	a.compared++
	switch {
	case diff.Compare(even, odd, diff.Options{}).Exit != verdict.ExitOK:
		a.counts++
	case diff.Compare(even, odd, diff.Options{StrictTimes: true}).Exit != verdict.ExitOK:
		a.times++
	}
	return nil
}

// interval returns the exact (Clopper-Pearson) 95 % interval of the share of comparisons
// in which a time was called worse.
func (a alarms) interval() (low, high float64) {
	k, n := float64(a.times), float64(a.compared)
	high = 1
	if k > 0 {
		low = stats.InvCDF(beta{k, n - k + 1})(0.025)
	}
	if k < n {
		high = stats.InvCDF(beta{k + 1, n - k})(0.975)
	}
	return low, high
}

// beta is the beta distribution with two shape parameters.
type beta struct{ a, b float64 }

func (d beta) CDF(x float64) float64 { return mathx.BetaInc(min(max(x, 0), 1), d.a, d.b) }

func (beta) Bounds() (low, high float64) { return 0, 1 }

// detectsSlowdown is the control of an A/A comparison: if the same runs could not show a
// thousandfold slowdown, the absence of alarms would mean nothing.
func detectsSlowdown(before, after verdict.Record) bool {
	after.Samples = slices.Clone(after.Samples)
	for i, s := range after.Samples {
		if slices.Contains(verdict.Primary, s.Metric) {
			after.Samples[i].Value *= 1000
		}
	}
	return diff.Compare(before, after, diff.Options{StrictTimes: true}).Exit == verdict.ExitFailed
}
