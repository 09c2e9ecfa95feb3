package check

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
)

const (
	roundSeconds = 0.1 // of one side, without the benchmark's set-up
	shortRun     = 2   // iterations; with 1, go test would call the benchmark function only once
)

// timings are the observations of the step time: interleaved pairs of untraced processes.
type timings struct {
	before, after verdict.Record // if a benchmark has failed, also in the pilot, they have only that run
	timed, of     int            // numbers of series
}

// A timed is a series whose time is compared.
type timed struct {
	verdict.Run
	before, after *side
	iterations    int
}

// A timingFailure is the failure of a benchmark on one side.
type timingFailure struct {
	*failure
	of   timed
	side *side
}

// time measures the CPU time of the series that both sides run alike.
func (s *session) time(ctx context.Context, trials []trial) (t timings, err error) {
	if !s.Times {
		return t, nil
	}
	var all []timed
	for _, tried := range keepApart(trials) {
		t.of += len(tried.after.valid())
		for _, run := range tried.after.valid() {
			if tried.hasOneWorkload(run) && hasSeries(tried.before.valid(), run) {
				base, err := s.sideOf(tried.versionOf(run), tried.Package)
				if err != nil {
					return t, err
				}
				all = append(all, timed{Run: run, before: base, after: s.head})
			}
		}
	}
	if t.timed = len(all); t.timed == 0 {
		return t, nil
	}
	t.before, t.after, err = s.timeRounds(ctx, all)
	failed, ok := errors.AsType[*timingFailure](err)
	if !ok {
		return t, err
	}
	s.log.logf("in %s, %s %v\n%s", failed.side.Name, fullName(failed.of.Run), failed.failure, failed.output)
	runOf := func(side *side) verdict.Record { // on both sides, or the benchmark would seem to have vanished
		run := verdict.Run{Series: failed.of.Series, Number: 1, Format: string(format.GoTest)}
		if side == failed.side {
			run.Unusable = fmt.Sprintf("the benchmark %v without tracing", failed.failure)
		}
		return verdict.Record{Runs: []verdict.Run{run}}
	}
	t.before, t.after = runOf(failed.of.before), runOf(failed.of.after)
	return t, nil
}

func (s *session) timeRounds(ctx context.Context, all []timed) (before, after verdict.Record, err error) {
	for i, of := range all {
		// The slower side decides, so that a large regression does not make the rounds long.
		all[i].iterations = min(of.before.iterationsPerRound(ctx, of.Run), of.after.iterationsPerRound(ctx, of.Run))
	}
	plan, err := rounds.Choose(len(all), len(all), func(round, i int) (before, after float64, err error) {
		s.log.progress("measuring the noise of %s", fullName(all[i].Run))
		return all[i].pair(ctx, round)
	})
	if err != nil {
		return before, after, err
	}
	before.Environment = map[string]string{verdict.Pairing: rand.Text()}
	after.Environment = before.Environment
	for round, i := range plan.All() {
		of := all[i]
		s.log.progress("timing %s, round %d", fullName(of.Run), round)
		was, is, err := of.pair(ctx, round)
		if err != nil {
			return before, after, err
		}
		addRound(&before, of.Series, round, was)
		addRound(&after, of.Series, round, is)
	}
	return before, after, nil
}

func addRound(r *verdict.Record, of verdict.Series, round int, seconds float64) {
	r.Runs = append(r.Runs, verdict.Run{Series: of, Number: round, Format: string(format.GoTest)})
	r.Samples = append(r.Samples, verdict.Sample{Series: of, Metric: verdict.CPUTime, Run: round, Value: seconds})
}

// pair returns the CPU time of an iteration on both sides, each in fresh processes. Consecutive rounds
// have the order A B, B A.
func (t timed) pair(ctx context.Context, round int) (before, after float64, err error) {
	order := []*side{t.before, t.after}
	if round%2 == 0 {
		slices.Reverse(order)
	}
	seconds := make(map[*side]float64)
	for _, side := range order {
		seconds[side], err = side.cpuTime(ctx, t.Run, t.iterations)
		if f, ok := errors.AsType[*failure](err); ok {
			return 0, 0, &timingFailure{failure: f, of: t, side: side}
		} else if err != nil {
			return 0, 0, err
		}
	}
	return seconds[t.before], seconds[t.after], nil
}

func (s *side) iterationsPerRound(ctx context.Context, of verdict.Run) int {
	r := gotree.Run{Benchmarks: []string{fullName(of)}, Benchtime: fmt.Sprint(roundSeconds, "s")}
	result, _ := s.run(ctx, program{pkg: of.Package}, r) // the first round reports a failure
	if each := slices.Max(iterationTimes(result.Output)); each > 0 {
		return int(min(roundSeconds/each, 1e9)) + 1
	}
	return lengths[0].iterations
}

// cpuTime returns the CPU time of one iteration.
//
// Only a process's total is known, so that of a short run is subtracted: it has the same start-up
// and set-up. Each round has its own, or one error in it would bias all. Work under b.StopTimer
// within the loop counts too.
func (s *side) cpuTime(ctx context.Context, of verdict.Run, iterations int) (seconds float64, err error) {
	total := func(iterations int) (float64, error) {
		result, err := s.run(ctx, program{pkg: of.Package}, benchmarkRun([]string{fullName(of)}, iterations))
		if err == nil && !bytes.Contains(result.Output, []byte(fullName(of))) {
			return 0, &failure{kind: didNotRun, output: string(result.Output)}
		}
		return result.CPU.Seconds(), err
	}
	short, err := total(shortRun)
	if err != nil {
		return 0, err
	}
	long, err := total(shortRun + iterations)
	const least = 1e-6 // the ratio of a pair needs times above 0
	return max(long-short, least) / float64(iterations), err
}
