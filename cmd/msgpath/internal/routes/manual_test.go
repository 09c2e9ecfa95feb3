//go:build msgpathcounters

package routes

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/msgpath/msgpath/bench/counted"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

const repository = "../../../.."

func readPerformancePage(t *testing.T) []byte {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(repository, "docs/performance.md"))
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// All series of a comparison share one false-positive rate, so a new route can make the manual's number too small.
func TestManualNamesEnoughRunsToCompareTimes(t *testing.T) {
	stated := regexp.MustCompile("`--runs (\\d+)` is enough for two routes in both sizes, and `--runs (\\d+)` for all").
		FindSubmatch(readPerformancePage(t))
	if stated == nil {
		t.Fatal("the manual does not say how many runs a comparison of routes needs")
	}
	for i, paths := range [][]string{allPaths()[:4], allPaths()} {
		runs, err := strconv.Atoi(string(stated[i+1]))
		if err != nil {
			t.Fatal(err)
		}
		if got := judgedTimes(paths, runs); got != len(paths) {
			t.Errorf("with %d runs, diff judges the times of %d of %d series", runs, got, len(paths))
		}
		if judgedTimes(paths, runs-1) > 0 {
			t.Errorf("fewer than %d runs are enough for %d series", runs, len(paths))
		}
	}
}

// judgedTimes returns how many times diff judges between two results that each have the given runs of paths.
func judgedTimes(paths []string, runs int) (judged int) {
	r := verdict.Record{Kind: verdict.Kind, SchemaVersion: verdict.SchemaVersion}
	oneDecode := []counters.SiteCounts{{Site: "relay.validator", Counts: counters.Counts{Decodes: 1}}}
	for _, path := range paths {
		for number := 1; number <= runs; number++ {
			run := newRun(path)
			run.Number = number
			run.Nodes = []verdict.Node{{Name: "receiver", Delivered: 1}}
			counted.AddFacts(&r, run, "receiver", oneDecode, 1) // a run that counts nothing is invalid
			r.Runs = append(r.Runs, run)
			r.Samples = append(r.Samples, verdict.Sample{Series: run.Series, Run: number, Metric: verdict.CPUTime, Value: float64(number)})
		}
	}
	for _, compared := range diff.Compare(r, r, diff.Options{}).Times {
		if compared.Answer != diff.NotJudged {
			judged++
		}
	}
	return judged
}

func TestManualProfilesARoute(t *testing.T) {
	testutil.Slow(t)
	block := regexp.MustCompile("(?s)### The profile of a route\n.*?```sh\n(.*?)```").FindSubmatch(readPerformancePage(t))
	if block == nil {
		t.Fatal("the manual has no commands that profile a route")
	}
	commands := exec.CommandContext(t.Context(), "sh", "-ec", string(block[1]))
	commands.Dir = repository
	commands.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	output, err := commands.CombinedOutput()
	// Which functions lead the CPU profile depends on the processor, but the route's frames are its largest allocations.
	const want = `(?s)Type: cpu\n.*Showing top 20 nodes .*Type: alloc_space\n.*/msgpath/internal/p2p/wire\.`
	if err != nil || !regexp.MustCompile(want).Match(output) {
		t.Errorf("%v, want a CPU profile, and a memory profile with the route's frames:\n%s", err, output)
	}
}
