// Command power measures how often bench-diff, with its default settings, detects a planted (deliberately added)
// slowdown, and how often it reports a difference between identical builds. It prints a Markdown table of the goals
// for these rates and for the running time, and exits with 1 if a goal is missed.
//
// Each trial first times identical builds (an A/A comparison) in the micro and macro scenarios. Each scenario is judged
// separately, as with bench-diff --scenario, so the two do not share the allowed false-positive rate.
//
// The trial then times the zerocopy message path again, with the slowdown. For that, the program starts itself as a
// worker that computes extra hashes for each message. The number of hashes is calibrated once, before the trials.
// Both sides are one executable, so the trials leave out differences in code layout between two builds.
//
// The other paths have no slowdown, so the trial reuses their A/A results. It also reuses the A/A comparison's number
// of rounds: bench-diff chooses that number from the variance, which a constant slowdown does not change. Unlike in
// bench-diff, the rounds of the slowed path thus run back to back, with no rounds of other paths between them.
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
	"github.com/msgpath/msgpath/bench/interleave"
	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/benchdiff"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

func main() {
	trials := flag.Int("trials", 10, "trials of each slowdown; each also compares identical builds in both scenarios")
	extraHashes := flag.Int("worker", -1, "be a worker that computes so many extra hashes per message and node")
	flag.Parse()
	var err error
	if *extraHashes >= 0 {
		err = runWorker(context.Background(), *extraHashes)
	} else {
		err = runTrials(context.Background(), *trials)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func runWorker(ctx context.Context, extraHashes int) error {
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

// measure times s for roundCount rounds. It compares an unchanged worker with one that computes extraHashes.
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

// A plantedSlowdown is a deliberate slowdown of one series (a scenario on one path), with the outcome of its trials.
type plantedSlowdown struct {
	verdict.Series
	fraction    float64 // intended increase in time; 0.05 is 5 %
	extraHashes int     // per message and node; set by calibrate

	detections      int       // number of trials that reported the series as slower
	ratios          []float64 // for each trial, the time with the slowdown divided by the time without it
	scenarioSeconds []float64 // how long each A/A comparison took to time all paths of the scenario
}

// calibrate sets p.extraHashes to the number that slows the series by p.fraction. It measures the slowdown from many
// hashes, which is large enough to be measured precisely, and scales their number down in proportion.
func (p *plantedSlowdown) calibrate(ctx context.Context) error {
	const manyHashes = 1000
	const roundCount = 40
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

// runTrial times p's series with the slowdown, and records whether the slowdown is detected. For all other series it
// reuses identicalResults, which come from timeIdenticalBuilds.
func (p *plantedSlowdown) runTrial(ctx context.Context, identicalResults []benchdiff.Results) error {
	roundCount := 0
	for _, part := range identicalResults {
		roundCount += len(part[0].Index().RunsOf(p.Series))
	}
	planted, err := measure(ctx, p.extraHashes, roundCount, p.Series)
	if err != nil {
		return err
	}
	parts := []benchdiff.Results{planted}
	isOtherSeries := func(s verdict.Series, _ int) bool { return s != p.Series }
	for _, part := range identicalResults {
		parts = append(parts, benchdiff.Results{part[0].Only(isOtherSeries), part[1].Only(isOtherSeries)})
	}
	times, err := compare(parts...)
	if err != nil {
		return err
	}
	logTimes("planted", times[:1])
	p.ratios = append(p.ratios, times[0].Ratio)
	if times[0].Answer == diff.Slower {
		p.detections++
	}
	return nil
}

// timeIdenticalBuilds runs an A/A comparison of all paths in the scenario of each slowdown. parts has one element per
// scenario. falsePositives is the number of scenarios in which a difference was reported.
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
		p.scenarioSeconds = append(p.scenarioSeconds, time.Since(began).Seconds())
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
		identicalResults, trialFalsePositives, err := timeIdenticalBuilds(ctx, slowdowns)
		if err != nil {
			return err
		}
		falsePositives += trialFalsePositives
		for _, p := range slowdowns {
			if err := p.runTrial(ctx, identicalResults); err != nil {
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
			fmt.Sprintf("%d of %d; median change %+.1f %%", p.detections, trials, 100*(verdict.Median(p.ratios)-1)),
			10*p.detections >= 9*trials)
	}
	addRow("identical builds, all paths of one scenario", "different in at most 1 of 20",
		fmt.Sprintf("%d of %d", falsePositives, trials*len(slowdowns)), 20*falsePositives <= trials*len(slowdowns))
	limit := rounds.Limit.Seconds()
	for _, p := range slowdowns {
		addRow("time for all paths of "+p.Scenario, fmt.Sprintf("at most %.0f s", limit),
			fmt.Sprintf("median %.0f s, maximum %.0f s",
				verdict.Median(p.scenarioSeconds), slices.Max(p.scenarioSeconds)),
			slices.Max(p.scenarioSeconds) <= limit)
	}
	fmt.Print(verdict.Table(rows, len(rows[0]), true))
	return missedErr
}
