package check

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

const (
	// roundSeconds is how long a benchmark runs in one round on one side, without its set-up. The sides are the working
	// tree and the base commit with which it is compared.
	roundSeconds = 0.1

	// shortRunIterations is the length of a run that shows the cost of start-up and set-up. With 1, go test would call
	// the benchmark function only once, whereas a longer run calls a function that loops over b.N twice.
	shortRunIterations = 2
)

// timings are the result of session.measureCPUTimes. The two sides take turns, and run without tracing.
type timings struct {
	// If a benchmark fails, even while rounds.Choose measures its noise, before and after hold only its run.
	before, after verdict.Record

	timedCount, totalCount int // how many series were timed, and how many are valid in the working tree
}

// A timedSeries is a series, which is a benchmark or sub-benchmark, whose CPU time is compared.
type timedSeries struct {
	verdict.Run
	before, after *side
	iterations    int
}

// A timingFailure is the failure of a benchmark on one side.
type timingFailure struct {
	*failure
	series timedSeries
	side   *side
}

// measureCPUTimes measures the CPU time of the series that both sides run with the same workload.
func (s *session) measureCPUTimes(ctx context.Context, trials []trial) (t timings, err error) {
	if !s.Times {
		return t, nil
	}
	var all []timedSeries
	for _, tried := range qualifySharedNames(trials) {
		t.totalCount += len(tried.after.validRows())
		for _, run := range tried.after.validRows() {
			if tried.hasSameWorkload(run) && hasSeries(tried.before.validRows(), run) {
				base, err := s.sideOf(tried.versionOf(run), tried.Package)
				if err != nil {
					return t, err
				}
				all = append(all, timedSeries{Run: run, before: base, after: s.head})
			}
		}
	}
	t.timedCount = len(all)
	if t.timedCount == 0 {
		return t, nil
	}
	t.before, t.after, err = s.timeRounds(ctx, all)
	timingErr, ok := errors.AsType[*timingFailure](err)
	if !ok {
		return t, err
	}
	s.log.logf("in %s, %s %v\n%s",
		timingErr.side.Name, fullName(timingErr.series.Run), timingErr.failure, timingErr.output)
	// Record a run for both sides. If only one had a run, the benchmark would seem to have vanished.
	runOf := func(side *side) verdict.Record {
		run := verdict.Run{Series: timingErr.series.Series, Number: 1, Format: string(format.GoTest)}
		if side == timingErr.side {
			run.Unusable = fmt.Sprintf("the benchmark %v without tracing", timingErr.failure)
		}
		return verdict.Record{Runs: []verdict.Run{run}}
	}
	t.before, t.after = runOf(timingErr.series.before), runOf(timingErr.series.after)
	return t, nil
}

func (s *session) timeRounds(ctx context.Context, all []timedSeries) (before, after verdict.Record, err error) {
	for i, series := range all {
		// The slower side sets the iteration count, so that a large regression does not make the rounds long.
		all[i].iterations = min(
			series.before.iterationsPerRound(ctx, series.Run),
			series.after.iterationsPerRound(ctx, series.Run),
		)
	}
	plan, err := rounds.Choose(len(all), len(all), func(round, i int) (before, after float64, err error) {
		s.log.progress("measuring the noise of %s", fullName(all[i].Run))
		return all[i].timeBothSides(ctx, round)
	})
	if err != nil {
		return before, after, err
	}
	before.Environment = map[string]string{verdict.Pairing: rand.Text()}
	after.Environment = before.Environment
	for round, i := range plan.All() {
		series := all[i]
		s.log.progress("timing %s, round %d", fullName(series.Run), round)
		secondsBefore, secondsAfter, err := series.timeBothSides(ctx, round)
		if err != nil {
			return before, after, err
		}
		addRound(&before, series.Series, round, secondsBefore)
		addRound(&after, series.Series, round, secondsAfter)
	}
	return before, after, nil
}

func addRound(r *verdict.Record, series verdict.Series, round int, seconds float64) {
	r.Runs = append(r.Runs, verdict.Run{Series: series, Number: round, Format: string(format.GoTest)})
	r.Samples = append(r.Samples, verdict.Sample{Series: series, Metric: verdict.CPUTime, Run: round, Value: seconds})
}

// timeBothSides returns the CPU time of one iteration on each side, measured in fresh processes. The side that runs
// first alternates from round to round.
func (t timedSeries) timeBothSides(ctx context.Context, round int) (before, after float64, err error) {
	order := []*side{t.before, t.after}
	if round%2 == 0 {
		slices.Reverse(order)
	}
	seconds := make(map[*side]float64)
	for _, side := range order {
		seconds[side], err = side.cpuTime(ctx, t.Run, t.iterations)
		if f, ok := errors.AsType[*failure](err); ok {
			return 0, 0, &timingFailure{failure: f, series: t, side: side}
		} else if err != nil {
			return 0, 0, err
		}
	}
	return seconds[t.before], seconds[t.after], nil
}

func (s *side) iterationsPerRound(ctx context.Context, row verdict.Run) int {
	r := gotree.Run{Benchmarks: []string{fullName(row)}, Benchtime: fmt.Sprint(roundSeconds, "s")}
	result, _ := s.run(ctx, binaryKey{pkg: row.Package}, r) // if the benchmark fails, the first round reports that
	if perIteration := slices.Max(iterationTimes(result.Output)); perIteration > 0 {
		return int(min(roundSeconds/perIteration, 1e9)) + 1
	}
	return runLengths[0].iterations
}

// cpuTime returns the CPU time of one iteration.
//
// Only the total CPU time of a process is known, so cpuTime subtracts the total of a short run, which has the same
// start-up and set-up. Each round makes its own short run, because the noise in a shared one would bias all rounds.
// The result includes work that the loop does while the timer is stopped with b.StopTimer.
func (s *side) cpuTime(ctx context.Context, row verdict.Run, iterations int) (seconds float64, err error) {
	total := func(iterations int) (float64, error) {
		result, err := s.run(ctx, binaryKey{pkg: row.Package}, benchmarkRun([]string{fullName(row)}, iterations))
		if err == nil && !bytes.Contains(result.Output, []byte(fullName(row))) {
			return 0, &failure{kind: didNotRun, output: string(result.Output)}
		}
		return result.CPU.Seconds(), err
	}
	short, err := total(shortRunIterations)
	if err != nil {
		return 0, err
	}
	long, err := total(shortRunIterations + iterations)
	const minSeconds = 1e-6 // the ratio of a pair needs times above 0
	return max(long-short, minSeconds) / float64(iterations), err
}
