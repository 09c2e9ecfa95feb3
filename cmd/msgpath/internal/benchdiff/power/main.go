// Command power measures how often bench-diff, with its default settings, detects a planted
// slowdown, and how often it calls identical builds different. It prints a Markdown table and
// exits with 1 if a goal is missed.
//
// Each trial first times identical builds (an A/A comparison) in both scenarios. Each scenario counts as a
// comparison of its own, with the whole false-positive rate, as it would with bench-diff --scenario.
//
// The program also serves as its own worker process. It plants a slowdown by computing extra hashes for each message
// on the path zerocopy, and calibrates the number of hashes once before the trials. Only that path is timed again
// with the slowdown. The other paths have no slowdown, so their results are taken from the preceding A/A comparison.
// The number of rounds is taken from there too: a constant slowdown does not change the variance from which the
// pilot chooses that number. The slowed path runs by itself, so its rounds follow each other more closely than
// in a whole comparison.
package main

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/benchdiff"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/interleave"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

func main() {
	trials := flag.Int("trials", 10, "trials of each slowdown; each also compares identical builds in both scenarios")
	extraHashes := flag.Int("worker", -1, "be a worker that computes so many extra hashes per message and node")
	flag.Parse()
	var err error
	if *extraHashes >= 0 {
		err = serve(context.Background(), *extraHashes)
	} else {
		err = runTrials(context.Background(), *trials)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, extraHashes int) error {
	o := bench.DefaultOptions()
	o.Messages = benchdiff.DefaultMessages
	o.OneCPU = true
	o.Extra = func(string, counters.Set, []byte) {
		var sum [sha256.Size]byte
		for range extraHashes {
			sum = sha256.Sum256(sum[:]) //msgpath:uncounted only timing may notice it
		}
	}
	return bench.Serve(ctx, o, os.Stdin, os.Stdout)
}

func workerCommand(extraHashes int) []string {
	return []string{os.Args[0], "-worker", strconv.Itoa(extraHashes)}
}

// measure times s for roundCount rounds, with extraHashes planted in the build after the change.
func measure(ctx context.Context, extraHashes, roundCount int, s verdict.Series) (benchdiff.Results, error) {
	return benchdiff.Timing{Workers: [2][]string{workerCommand(0), workerCommand(extraHashes)}, Rounds: roundCount}.
		Run(ctx, []verdict.Series{s})
}

// compare joins parts and returns the times that bench-diff would print for them.
func compare(parts ...benchdiff.Results) ([]diff.Time, error) {
	all := benchdiff.Join(parts...)
	result := diff.Compare(all[0], all[1], diff.Options{})
	if result.Exit != verdict.ExitOK || len(result.Times) == 0 || slices.ContainsFunc(result.Times, func(t diff.Time) bool { return t.Answer == diff.NotJudged }) {
		return nil, fmt.Errorf("invalid trial: %s %v %v", result.Verdict, result.Problems, result.Times)
	}
	return result.Times, nil
}

// A plantedSlowdown is a deliberate slowdown of one series, with the outcome of its trials.
type plantedSlowdown struct {
	verdict.Series
	fraction    float64 // intended increase in time; 0.05 is 5 %
	extraHashes int     // per message and node; set by calibrate

	detected int       // number of trials that called the series slower
	ratios   []float64 // the ratio that each trial reported
	seconds  []float64 // how long each A/A comparison took to time all paths of the scenario
}

// calibrate sets p.extraHashes. It times enough hashes for a precise measurement, and scales their number down to
// p.fraction.
func (p *plantedSlowdown) calibrate(ctx context.Context) error {
	const manyHashes, roundCount = 1000, 40
	results, err := measure(ctx, manyHashes, roundCount, p.Series)
	if err != nil {
		return err
	}
	times, err := compare(results)
	if err != nil {
		return err
	}
	p.extraHashes = int(math.Round(manyHashes * p.fraction / (times[0].Ratio - 1)))
	return nil
}

// runTrial times p's series with the slowdown, and records whether the slowdown is detected. The results of the
// other series come from identical, the results of an A/A comparison.
func (p *plantedSlowdown) runTrial(ctx context.Context, identical []benchdiff.Results) error {
	roundCount := 0
	for _, part := range identical {
		roundCount += len(part[0].Index().RunsOf(p.Series))
	}
	planted, err := measure(ctx, p.extraHashes, roundCount, p.Series)
	if err != nil {
		return err
	}
	parts := []benchdiff.Results{planted}
	isOtherSeries := func(s verdict.Series, _ int) bool { return s != p.Series }
	for _, part := range identical {
		parts = append(parts, benchdiff.Results{part[0].Only(isOtherSeries), part[1].Only(isOtherSeries)})
	}
	times, err := compare(parts...)
	if err != nil {
		return err
	}
	logTimes("planted", times[:1])
	p.ratios = append(p.ratios, times[0].Ratio)
	if times[0].Answer == diff.Slower {
		p.detected++
	}
	return nil
}

// timeIdenticalBuilds times all paths in the scenario of each slowdown, with nothing planted. falsePositives is the
// number of scenarios in which the builds were called different.
func timeIdenticalBuilds(ctx context.Context, slowdowns []*plantedSlowdown) (
	parts []benchdiff.Results, falsePositives int, err error,
) {
	series, err := interleave.Offered(ctx, workerCommand(0))
	if err != nil {
		return nil, 0, err
	}
	timing := benchdiff.Timing{Workers: [2][]string{workerCommand(0), workerCommand(0)}, Compared: len(series)}
	for _, p := range slowdowns {
		began := time.Now()
		part, err := timing.Run(ctx, slices.DeleteFunc(slices.Clone(series), func(s verdict.Series) bool { return s.Scenario != p.Scenario }))
		if err != nil {
			return nil, 0, err
		}
		parts = append(parts, part)
		p.seconds = append(p.seconds, time.Since(began).Seconds())
		log.Printf("%s took %.0f s", p.Scenario, time.Since(began).Seconds())
		times, err := compare(part)
		if err != nil {
			return nil, 0, err
		}
		logTimes("identical", times)
		if slices.ContainsFunc(times, func(t diff.Time) bool { return t.Answer != diff.NoChange }) {
			falsePositives++
		}
	}
	return parts, falsePositives, nil
}

func logTimes(trial string, times []diff.Time) {
	for _, t := range times {
		log.Printf("%s, %s: %s in %d rounds, %s: %s", trial, t.Name(), t.Change(), t.RunsAfter, t.Answer, t.Reason)
	}
}

func runTrials(ctx context.Context, trials int) error {
	if trials < 1 {
		return fmt.Errorf("-trials must be at least 1, got %d", trials)
	}
	slowdowns := []*plantedSlowdown{
		{Series: verdict.Series{Scenario: bench.Micro, Path: "zerocopy"}, fraction: 0.05},
		{Series: verdict.Series{Scenario: bench.Macro, Path: "zerocopy"}, fraction: 0.10},
	}
	for _, p := range slowdowns {
		if err := p.calibrate(ctx); err != nil {
			return err
		}
	}
	falsePositives := 0
	for range trials {
		parts, different, err := timeIdenticalBuilds(ctx, slowdowns)
		if err != nil {
			return err
		}
		falsePositives += different
		for _, p := range slowdowns {
			if err := p.runTrial(ctx, parts); err != nil {
				return err
			}
		}
	}
	return report(slowdowns, trials, falsePositives)
}

func report(slowdowns []*plantedSlowdown, trials, falsePositives int) (missedErr error) {
	rows := [][]string{{"trial", "goal", "measured", "outcome"}}
	addRow := func(trial, goal, measured string, met bool) {
		outcome := "met"
		if !met {
			outcome = "MISSED"
			missedErr = fmt.Errorf("missed: %s", trial)
		}
		rows = append(rows, []string{trial, goal, measured, outcome})
	}
	for _, p := range slowdowns {
		addRow(fmt.Sprintf("%.0f %% planted in %s", 100*p.fraction, p.Name()), "slower in 9 of 10",
			fmt.Sprintf("%d of %d; median change %+.1f %%", p.detected, trials, 100*(verdict.Median(p.ratios)-1)), 10*p.detected >= 9*trials)
	}
	addRow("identical builds, all paths of one scenario", "different in at most 1 of 20",
		fmt.Sprintf("%d of %d", falsePositives, trials*len(slowdowns)), 20*falsePositives <= trials*len(slowdowns))
	limit := rounds.Limit.Seconds()
	for _, p := range slowdowns {
		addRow("time for all paths of "+p.Scenario, fmt.Sprintf("at most %.0f s", limit),
			fmt.Sprintf("median %.0f s, maximum %.0f s", verdict.Median(p.seconds), slices.Max(p.seconds)),
			slices.Max(p.seconds) <= limit)
	}
	fmt.Print(verdict.Table(rows, len(rows[0]), true))
	return missedErr
}
