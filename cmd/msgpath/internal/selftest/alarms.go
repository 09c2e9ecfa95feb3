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

// An A/A comparison compares runs of the same code, so a slowdown that it reports is a false alarm. The confidence
// interval of the false-alarm rate is tested against two bounds. Showing that the rate is below the 1 % that diff aims
// at would take thousands of comparisons, so the self-test can only refute that bound, and not confirm it.
const (
	nominalAlarmRate = 0.01 // the self-test fails if the whole interval is above this rate
	maxAlarmRate     = 0.05 // the self-test passes only if the whole interval is below this rate
)

// comparisonsPerBatch is how many more comparisons are made at a time while the confidence interval contains both
// bounds, so that the test is undecided. After 400 comparisons the interval is too narrow to contain both.
const comparisonsPerBatch = 100

// alarms counts the A/A comparisons that were made, and those in which diff reported a count or a time as worse.
type alarms struct{ compared, countAlarms, timeAlarms int }

func (a alarms) exitCode() int {
	switch low, high := a.interval(); {
	case a.countAlarms > 0 || low > nominalAlarmRate:
		return verdict.ExitFailed
	case high > maxAlarmRate:
		return verdict.ExitUnexamined
	}
	return verdict.ExitOK
}

// runsPerComparison is the number of runs in one comparison: six for each of the two sides, which take turns.
const runsPerComparison = 12

// maxComparisonsPerBench is how many comparisons take their runs from one invocation of msgpath bench.
const maxComparisonsPerBench = 10

// runAAComparisons makes n A/A comparisons and adds them to a. Each run is a worker process, as in a user's benchmark.
func (s *selftest) runAAComparisons(ctx context.Context, a *alarms, n int, progress *bench.Progress) error {
	for ; n > 0; n -= maxComparisonsPerBench {
		runs := runsPerComparison * min(n, maxComparisonsPerBench)
		all, err := s.runBench(ctx, s.options.Program, append([]string{
			bench.Micro, "--path=zerocopy", "--archive=memory",
			fmt.Sprint("--runs=", runs),
		}, smallFlags...)...)
		if err != nil {
			return fmt.Errorf("selftest: A/A comparison: %w", err)
		}
		for i := range runs / runsPerComparison {
			progress.Step("A/A comparisons")
			if err := a.compare(all.Only(func(_ verdict.Series, run int) bool {
				return (run-1)/runsPerComparison == i
			})); err != nil {
				return err
			}
		}
	}
	return nil
}

// compare makes one A/A comparison, of the even-numbered runs in all with the odd-numbered ones, and adds it to a.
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
		a.countAlarms++
	case diff.Compare(even, odd, diff.Options{StrictTimes: true}).Exit != verdict.ExitOK:
		a.timeAlarms++
	}
	return nil
}

// interval returns the exact (Clopper-Pearson) 95 % interval of the share of comparisons
// in which a time was reported as worse.
func (a alarms) interval() (low, high float64) {
	k, n := float64(a.timeAlarms), float64(a.compared)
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

// detectsSlowdown multiplies the times in after by 1000, and reports whether diff then fails. This is the positive
// control of an A/A comparison: if its runs could not show such a slowdown, the absence of alarms would mean nothing.
func detectsSlowdown(before, after verdict.Record) bool {
	after.Samples = slices.Clone(after.Samples)
	for i, s := range after.Samples {
		if slices.Contains(verdict.Primary, s.Metric) {
			after.Samples[i].Value *= 1000
		}
	}
	return diff.Compare(before, after, diff.Options{StrictTimes: true}).Exit == verdict.ExitFailed
}
