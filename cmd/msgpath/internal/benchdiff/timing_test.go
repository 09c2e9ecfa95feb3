package benchdiff

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/bench/interleave"
	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

var timedSeries = []verdict.Series{{Scenario: "micro", Path: "zerocopy"}, {Scenario: "macro", Path: "raw"}, {Scenario: "micro", Path: "baseline"}}

// TestMain acts as a benchmark worker if the test binary is called with "worker FILE". Each run reports the same CPU
// time. If FILE exists, the worker removes it and reports that run as invalid.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "worker" {
		os.Exit(m.Run())
	}
	err := interleave.Serve(os.Stdin, os.Stdout, timedSeries, func(s verdict.Series, _ interleave.Pause) (verdict.Record, error) {
		record := verdict.Record{Environment: map[string]string{"cpu": "any"}, Runs: []verdict.Run{{Series: s, Number: 1, Format: string(format.Bench), Messages: 1}}}
		if os.Remove(os.Args[2]) == nil {
			record.Runs[0].Unusable = "a message was lost"
		} else {
			record.Samples = []verdict.Sample{{Series: s, Run: 1, Metric: verdict.CPUTime, Value: 1}}
		}
		return record, nil
	})
	if err != nil {
		os.Exit(1)
	}
}

// timeWorkers times two workers for numRounds rounds. If failOnce is set, the second worker has one invalid run.
func timeWorkers(t *testing.T, numRounds int, failOnce bool) Results {
	t.Helper()
	dir := t.TempDir()
	if failOnce {
		if err := os.WriteFile(filepath.Join(dir, "after"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var workers [2][]string
	for side, name := range sideNames {
		workers[side] = []string{os.Args[0], "worker", filepath.Join(dir, name)}
	}
	results, err := Options{Rounds: numRounds}.timeInSlices(t.Context(), workers, timedSeries)
	if err != nil {
		t.Fatal(err)
	}
	return results
}

// With Rounds 0, a pilot (a few rounds that only measure the noise) chooses the number of rounds.
func TestResultsArePairedRoundsWithoutPilot(t *testing.T) {
	for numRounds, want := range map[int]int{0: rounds.Fewest, 3: 3} {
		results := timeWorkers(t, numRounds, false)
		for _, s := range timedSeries {
			if before, after := len(results[0].Index().RunsOf(s)), len(results[1].Index().RunsOf(s)); before != want || after != want {
				t.Errorf("Rounds %d: %s has %d and %d runs, want %d", numRounds, s.Name(), before, after, want)
			}
		}
		if pairing := results[0].Environment[verdict.Pairing]; pairing == "" || results[1].Environment[verdict.Pairing] != pairing {
			t.Errorf("Rounds %d: the sides are not marked as paired", numRounds)
		}
	}
}

func TestInvalidRunOfPilotIsReported(t *testing.T) {
	runs := timeWorkers(t, 0, true)[1].Runs
	if !slices.ContainsFunc(runs, func(run verdict.Run) bool { return run.Unusable == "a message was lost" }) {
		t.Errorf("got the runs %+v, want the invalid one", runs)
	}
}
