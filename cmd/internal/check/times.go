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
	"github.com/msgpath/msgpath/verdict"
)

const (
	roundSeconds = 0.1 // of one side, without the benchmark's set-up
	shortRun     = 2   // iterations; with 1, go test would call the benchmark function only once
)

// time measures the CPU time of the benchmarks behind runs, on untraced builds of the base and the
// working tree. If a benchmark fails, also in the pilot, the records have only that run.
func (c *check) time(ctx context.Context, trees [2]*tree, runs []verdict.Run) ([2]verdict.Record, error) {
	records, err := c.timeRounds(ctx, trees, runs)
	failed, ok := errors.AsType[*timingFailure](err)
	if !ok {
		return records, err
	}
	c.logFailure(trees[failed.side], benchmarkOf(failed.of), failed.failure)
	for side := range records { // on both sides, or the benchmark would seem to have vanished
		records[side] = verdict.Record{Runs: []verdict.Run{{Series: failed.of.Series, Number: 1, Format: string(format.GoTest)}}}
	}
	records[failed.side].Runs[0].Unusable = failed.why + " without tracing"
	return records, nil
}

// A timingFailure is the failure of a benchmark on one side.
type timingFailure struct {
	*failure
	of   verdict.Run
	side int
}

func (c *check) timeRounds(ctx context.Context, trees [2]*tree, runs []verdict.Run) (records [2]verdict.Record, err error) {
	if len(runs) == 0 {
		return records, nil
	}
	pairing := rand.Text()
	for side := range records {
		records[side].Environment = map[string]string{verdict.Pairing: pairing}
	}
	iterations := make([]int, len(runs))
	for i, of := range runs {
		// The slower side decides, so that a large regression does not make the rounds long.
		iterations[i] = min(trees[0].iterationsPerRound(ctx, of), trees[1].iterationsPerRound(ctx, of))
	}
	plan, err := rounds.Choose(len(runs), len(runs), func(round, i int) (before, after float64, err error) {
		c.progress("measuring the noise of %s", fullName(runs[i]))
		seconds, err := timePair(ctx, trees, runs[i], iterations[i], round)
		return seconds[0], seconds[1], err
	})
	if err != nil {
		return records, err
	}
	for round, i := range plan.All() {
		of := runs[i]
		c.progress("timing %s, round %d", fullName(of), round)
		seconds, err := timePair(ctx, trees, of, iterations[i], round)
		if err != nil {
			return records, err
		}
		for side := range records {
			record := &records[side]
			record.Runs = append(record.Runs, verdict.Run{Series: of.Series, Number: round, Format: string(format.GoTest)})
			record.Samples = append(record.Samples, verdict.Sample{Series: of.Series, Metric: verdict.CPUTime, Run: round, Value: seconds[side]})
		}
	}
	return records, nil
}

// timePair returns the CPU time of an iteration on both sides, each in fresh processes. Consecutive rounds
// have the order A B, B A.
func timePair(ctx context.Context, trees [2]*tree, of verdict.Run, iterations, round int) (seconds [2]float64, err error) {
	for _, side := range []int{1 - round%2, round % 2} {
		seconds[side], err = trees[side].cpuTime(ctx, of, iterations)
		if failed, ok := errors.AsType[*failure](err); ok {
			return seconds, &timingFailure{failure: failed, of: of, side: side}
		} else if err != nil {
			return seconds, err
		}
	}
	return seconds, nil
}

func (t *tree) iterationsPerRound(ctx context.Context, of verdict.Run) int {
	printed, _, _ := t.run(ctx, program{pkg: of.Package}, benchmarkRunFor(exactly(fullName(of)), fmt.Sprint(roundSeconds, "s"))) // the first round reports a failure
	if each := slices.Max(iterationTimes(printed)); each > 0 {
		return int(min(roundSeconds/each, 1e9)) + 1
	}
	return lengths[0].iterations
}

// cpuTime returns the CPU time of one iteration.
//
// Only a process's total is known, so that of a short run is subtracted: it has the same start-up
// and set-up. Each round has its own, or one error in it would bias all.
func (t *tree) cpuTime(ctx context.Context, of verdict.Run, iterations int) (seconds float64, err error) {
	p, bench := program{pkg: of.Package}, exactly(fullName(of))
	var totals [2]float64
	for i, n := range []int{shortRun, shortRun + iterations} {
		printed, cpu, err := t.run(ctx, p, benchmarkRun(bench, n))
		if err != nil {
			return 0, err
		}
		if !bytes.Contains(printed, []byte(fullName(of))) {
			return 0, &failure{why: "the benchmark did not run", output: string(printed)}
		}
		totals[i] = cpu.Seconds()
	}
	const least = 1e-6 // the ratio of a pair needs times above 0
	return max(totals[1]-totals[0], least) / float64(iterations), nil
}
