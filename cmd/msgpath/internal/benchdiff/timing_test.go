package benchdiff

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/internal/interleave"
	"github.com/msgpath/msgpath/verdict"
)

var timed = verdict.Series{Scenario: "micro", Path: "zerocopy"}

// TestMain makes the test binary a worker if it is called with "worker FILE". Its run takes a constant time, and is
// invalid if it can remove FILE.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "worker" {
		os.Exit(m.Run())
	}
	err := interleave.Serve(os.Stdin, os.Stdout, []verdict.Series{timed}, func(verdict.Series, interleave.Pause) (verdict.Record, error) {
		record := verdict.Record{Runs: []verdict.Run{{Series: timed, Number: 1, Format: string(format.Bench), Messages: 1}}}
		if os.Remove(os.Args[2]) == nil {
			record.Runs[0].Unusable = "a message was lost"
		} else {
			record.Samples = []verdict.Sample{{Series: timed, Run: 1, Metric: verdict.CPUTime, Value: 1}}
		}
		return record, nil
	})
	if err != nil {
		os.Exit(1)
	}
}

// timeWorkers times two workers, of which the second has one invalid run if failOnce is set.
func timeWorkers(t *testing.T, count int, failOnce bool) Results {
	t.Helper()
	dir := t.TempDir()
	if failOnce {
		if err := os.WriteFile(filepath.Join(dir, "after"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	timing := Timing{Compared: 1, Rounds: count}
	for side, name := range sideNames {
		timing.Workers[side] = []string{os.Args[0], "worker", filepath.Join(dir, name)}
	}
	results, err := timing.Run(t.Context(), []verdict.Series{timed})
	if err != nil {
		t.Fatal(err)
	}
	return results
}

func TestPilotIsNotPartOfResults(t *testing.T) {
	for count, want := range map[int]int{0: rounds.Fewest, 3: 3} {
		if results := timeWorkers(t, count, false); len(results[0].Runs) != want || len(results[1].Runs) != want {
			t.Errorf("Rounds %d: %d and %d runs, want %d", count, len(results[0].Runs), len(results[1].Runs), want)
		}
	}
}

func TestInvalidRunOfPilotIsReported(t *testing.T) {
	runs := timeWorkers(t, 0, true)[1].Runs
	if len(runs) != 1 || runs[0].Unusable != "a message was lost" {
		t.Errorf("got the runs %+v, want the invalid one", runs)
	}
}
