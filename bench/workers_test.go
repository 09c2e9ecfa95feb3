package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// workerOptions returns options that make each run in a worker process. The worker is this test binary: see TestMain.
func workerOptions(archive string) Options {
	o := smallOptions(Micro, Macro)
	o.Paths, o.Messages, o.Runs, o.Cold, o.Archive = []string{"baseline"}, 100, 2, true, archive
	o.Worker = []string{os.Args[0], "worker", archive}
	return o
}

// serveAsWorker is a worker's main function. At the end of a single-node run, it logs GOMAXPROCS and its CPU affinity.
func serveAsWorker(archive string) error {
	if strings.Contains(os.Getenv("GODEBUG"), "madvdontneed=0,") {
		return errors.New("the worker of a cold run keeps its heap mapped")
	}
	o, handled := workerOptions(archive), 0
	o.Extra = func(node string, _ counters.Set, _ []byte) {
		if node != "node" {
			return
		}
		if handled++; handled == o.WarmupMicro+o.Messages {
			status, _ := os.ReadFile("/proc/thread-self/status") // Linux only
			_, cpus, _ := strings.Cut(string(status), "Cpus_allowed_list:\t")
			cpus, _, _ = strings.Cut(cpus, "\n")
			fmt.Fprintf(os.Stderr, "%d@%s\n", runtime.GOMAXPROCS(0), cpus)
		}
	}
	return Serve(context.Background(), o, os.Stdin, os.Stdout)
}

func TestWorkers(t *testing.T) {
	t.Setenv("GODEBUG", "") // serveAsWorker would reject an inherited madvdontneed=0
	var log strings.Builder
	dir := t.TempDir()
	o := workerOptions("sqlite:" + filepath.Join(dir, "shared.db"))
	o.LogTo = &log
	r := mustRun(t, o)
	checkCounts(t, r)
	var got []string
	for _, run := range r.Runs {
		got = append(got, fmt.Sprint(run.Scenario, run.Number, r.Sample(run, verdict.CPUTime, 0) > 0, r.Sample(run, verdict.TwinTime, 0) > 0))
	}
	if diff := cmp.Diff([]string{"micro1 true true", "micro2 true true", "macro1 true false", "macro2 true false"}, got); diff != "" {
		t.Errorf("runs, with CPU time and A/A time:\n%s", diff)
	}
	firstLine, _, _ := strings.Cut(log.String(), "\n")
	if log.String() != strings.Repeat(firstLine+"\n", 4) || !strings.HasPrefix(firstLine, "1@") ||
		strings.ContainsAny(firstLine, ",-") {
		t.Errorf("GOMAXPROCS@CPUs of micro's workers, want the same single CPU four times:\n%s", &log)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestWorkerWithOtherSettingsIsRefused(t *testing.T) {
	t.Setenv("GODEBUG", "") // as in TestWorkers
	o := workerOptions(Discard)
	o.Seed++
	if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "the worker ran with the settings") {
		t.Errorf("got %v", err)
	}
}

// A twin is a second, identical run, made to measure timing noise.
func TestInvalidTwinInvalidatesTheRun(t *testing.T) {
	valid, invalid := verdict.Record{Runs: []verdict.Run{{}}}, verdict.Record{Runs: []verdict.Run{{Unusable: "lost"}}}
	for _, got := range []verdict.Record{withTwinTime(valid, invalid), withTwinTime(invalid, valid)} {
		if got.Runs[0].Unusable != "lost" || len(got.Samples) > 0 {
			t.Errorf("got %+v", got)
		}
	}
}

func TestEveryRatioIsInterleaved(t *testing.T) {
	for _, p := range Plans() {
		s, group := &session{options: p.Options}, make(map[verdict.Series]int)
		for i, arms := range s.groupArms(p.Options.Arms, math.Inf(1)) {
			for _, a := range arms {
				group[a.Series] = i + 1
			}
		}
		for _, r := range p.Ratios {
			if group[r.Of] == 0 || r.By != (verdict.Series{}) && group[r.Of] != group[r.By] {
				t.Errorf("%s: the arms of %s are not alive together", p.Name, r.Name)
			}
		}
	}
}

func TestLaterPathIsInterleavedWithZerocopy(t *testing.T) {
	want := DefaultOptions().armsOf(Macro, "zerocopy", "")[0].group
	if got := macroGroup(relay.PathZerocopy+1, false); got != want {
		t.Errorf("a path after zerocopy is in the group %q, want %q", got, want)
	}
}

func TestGroupsAreSplitToFitMemory(t *testing.T) {
	s := &session{options: DefaultOptions()}
	arms, _ := lightArms()
	groups := s.groupArms(arms[:4], 2.5*arms[0].peakBytes(s.options))
	if len(groups) != 2 || len(groups[0]) != 2 || len(groups[1]) != 2 || len(s.record.Limitations) != 1 {
		t.Errorf("groups %v, limitations %q", groups, s.record.Limitations)
	}
}
