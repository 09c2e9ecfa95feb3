// Command power measures how often bench-diff, with its default settings, detects a planted
// slowdown, and how often it calls identical builds different. It prints a Markdown table and
// exits with 1 if a goal is missed.
//
// A trial times identical builds in both scenarios. Each scenario then counts as one comparison, with
// the whole false-positive rate, as bench-diff --scenario would judge it.
//
// The program is its own worker. A slowdown is extra hashing per message on the path zerocopy,
// with the dose calibrated once before the trials. The other paths of such a trial are those
// of the preceding A/A trial, since nothing is planted in them. So is the number of rounds: a
// constant slowdown does not change the variance from which a pilot chooses it. The planted series
// runs by itself, so its rounds follow each other more closely than in a whole comparison.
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
	dose := flag.Int("worker", -1, "be a worker that computes so many extra hashes per message and node")
	flag.Parse()
	var err error
	if *dose >= 0 {
		err = serve(context.Background(), *dose)
	} else {
		err = study(context.Background(), *trials)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, dose int) error {
	o := bench.DefaultOptions()
	o.Messages, o.OneCPU = benchdiff.DefaultMessages, true
	o.Extra = func(string, counters.Set, []byte) {
		var sum [sha256.Size]byte
		for range dose {
			sum = sha256.Sum256(sum[:]) //msgpath:uncounted only timing may notice it
		}
	}
	return bench.Serve(ctx, o, os.Stdin, os.Stdout)
}

func worker(dose int) []string { return []string{os.Args[0], "-worker", strconv.Itoa(dose)} }

// measure times a series with a dose planted after the change.
func measure(ctx context.Context, dose, count int, s verdict.Series) (benchdiff.Results, error) {
	return benchdiff.Timing{Workers: [2][]string{worker(0), worker(dose)}, Rounds: count}.Run(ctx, []verdict.Series{s})
}

// compare returns what bench-diff would print for all parts together.
func compare(parts ...benchdiff.Results) ([]diff.Time, error) {
	all := benchdiff.Join(parts...)
	result := diff.Compare(all[0], all[1], diff.Options{})
	if result.Exit != verdict.ExitOK || len(result.Times) == 0 || slices.ContainsFunc(result.Times, func(t diff.Time) bool { return t.Answer == diff.NotJudged }) {
		return nil, fmt.Errorf("invalid trial: %s %v %v", result.Verdict, result.Problems, result.Times)
	}
	return result.Times, nil
}

// A plant is a slowdown of one series, with the outcome of its trials.
type plant struct {
	verdict.Series
	slowdown float64
	dose     int

	detected int
	ratios   []float64 // as reported
	seconds  []float64 // to time all paths of the scenario
}

// calibrate scales down a dose that is large enough to be measured precisely.
func (p *plant) calibrate(ctx context.Context) error {
	const large, count = 1000, 40
	results, err := measure(ctx, large, count, p.Series)
	if err != nil {
		return err
	}
	times, err := compare(results)
	if err != nil {
		return err
	}
	p.dose = int(math.Round(large * p.slowdown / (times[0].Ratio - 1)))
	return nil
}

// try replaces the plant's series in the results of identical builds.
func (p *plant) try(ctx context.Context, identical []benchdiff.Results) error {
	count := 0
	for _, part := range identical {
		count += len(part[0].Index().RunsOf(p.Series))
	}
	planted, err := measure(ctx, p.dose, count, p.Series)
	if err != nil {
		return err
	}
	parts, others := []benchdiff.Results{planted}, func(s verdict.Series, _ int) bool { return s != p.Series }
	for _, part := range identical {
		parts = append(parts, benchdiff.Results{part[0].Only(others), part[1].Only(others)})
	}
	times, err := compare(parts...)
	if err != nil {
		return err
	}
	logTimes("planted", times[:1])
	if p.ratios = append(p.ratios, times[0].Ratio); times[0].Answer == diff.Slower {
		p.detected++
	}
	return nil
}

// identical times all paths of each plant's scenario with nothing planted. alarms is the number of
// scenarios that were called different.
func identical(ctx context.Context, plants []*plant) (parts []benchdiff.Results, alarms int, err error) {
	series, err := interleave.Offered(ctx, worker(0))
	if err != nil {
		return nil, 0, err
	}
	timing := benchdiff.Timing{Workers: [2][]string{worker(0), worker(0)}, Compared: len(series)}
	for _, p := range plants {
		began := time.Now()
		part, err := timing.Run(ctx, slices.DeleteFunc(slices.Clone(series), func(s verdict.Series) bool { return s.Scenario != p.Scenario }))
		if err != nil {
			return nil, 0, err
		}
		parts, p.seconds = append(parts, part), append(p.seconds, time.Since(began).Seconds())
		log.Printf("%s took %.0f s", p.Scenario, time.Since(began).Seconds())
		times, err := compare(part)
		if err != nil {
			return nil, 0, err
		}
		logTimes("identical", times)
		if slices.ContainsFunc(times, func(t diff.Time) bool { return t.Answer != diff.NoChange }) {
			alarms++
		}
	}
	return parts, alarms, nil
}

func logTimes(trial string, times []diff.Time) {
	for _, t := range times {
		log.Printf("%s, %s: %s in %d rounds, %s: %s", trial, t.Name(), t.Change(), t.RunsAfter, t.Answer, t.Reason)
	}
}

func study(ctx context.Context, trials int) error {
	if trials < 1 {
		return fmt.Errorf("-trials must be at least 1, got %d", trials)
	}
	plants := []*plant{
		{Series: verdict.Series{Scenario: bench.Micro, Path: "zerocopy"}, slowdown: 0.05},
		{Series: verdict.Series{Scenario: bench.Macro, Path: "zerocopy"}, slowdown: 0.10},
	}
	for _, p := range plants {
		if err := p.calibrate(ctx); err != nil {
			return err
		}
	}
	alarms := 0
	for range trials {
		parts, different, err := identical(ctx, plants)
		if err != nil {
			return err
		}
		alarms += different
		for _, p := range plants {
			if err := p.try(ctx, parts); err != nil {
				return err
			}
		}
	}
	return report(plants, trials, alarms)
}

func report(plants []*plant, trials, alarms int) (missed error) {
	rows := [][]string{{"trial", "goal", "measured", "outcome"}}
	add := func(trial, goal, measured string, met bool) {
		outcome := "met"
		if !met {
			outcome, missed = "MISSED", fmt.Errorf("missed: %s", trial)
		}
		rows = append(rows, []string{trial, goal, measured, outcome})
	}
	for _, p := range plants {
		add(fmt.Sprintf("%.0f %% planted in %s", 100*p.slowdown, p.Name()), "slower in 9 of 10",
			fmt.Sprintf("%d of %d; median change %+.1f %%", p.detected, trials, 100*(verdict.Median(p.ratios)-1)), 10*p.detected >= 9*trials)
	}
	add("identical builds, all paths of one scenario", "different in at most 1 of 20", fmt.Sprintf("%d of %d", alarms, trials*len(plants)), 20*alarms <= trials*len(plants))
	limit := rounds.Limit.Seconds()
	for _, p := range plants {
		add("time for all paths of "+p.Scenario, fmt.Sprintf("at most %.0f s", limit), fmt.Sprintf("median %.0f s, maximum %.0f s", verdict.Median(p.seconds), slices.Max(p.seconds)), slices.Max(p.seconds) <= limit)
	}
	fmt.Print(verdict.Table(rows, len(rows[0]), true))
	return missed
}
