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
// working tree. Each round is a pair of fresh processes, in the order A B, B A.
func (c *check) time(ctx context.Context, trees [2]*tree, runs []verdict.Run) (records [2]verdict.Record, err error) {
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
	counts, err := rounds.Choose(len(runs), len(runs), func(i int) (before, after float64, err error) {
		c.progress("measuring the noise of %s", fullName(runs[i]))
		before, _ = trees[0].cpuTime(ctx, runs[i], iterations[i]) // the first round reports a failure
		after, _ = trees[1].cpuTime(ctx, runs[i], iterations[i])
		return before, after, ctx.Err()
	})
	if err != nil {
		return records, err
	}
	for round := range slices.Max(counts) { // outermost, so that a noisy spell costs each benchmark one round
		c.progress("timing, round %d of %d", round+1, slices.Max(counts))
		for i, of := range runs {
			if round >= counts[i] {
				continue
			}
			for _, side := range []int{round % 2, 1 - round%2} {
				run := verdict.Run{Series: of.Series, Number: round + 1, Format: string(format.GoTest)}
				seconds, err := trees[side].cpuTime(ctx, of, iterations[i])
				if failed, ok := errors.AsType[*failure](err); ok {
					c.logFailure(trees[side], benchmarkOf(of), failed)
					run.Unusable = failed.why + " without tracing"
					records[1-side].Runs, records[1-side].Samples = nil, nil
					records[side].Runs, records[side].Samples = []verdict.Run{run}, nil
					return records, nil
				} else if err != nil {
					return records, err
				}
				records[side].Runs = append(records[side].Runs, run)
				records[side].Samples = append(records[side].Samples, verdict.Sample{Series: run.Series, Metric: verdict.CPUTime, Run: run.Number, Value: seconds})
			}
		}
	}
	return records, nil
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
