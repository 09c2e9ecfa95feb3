package selftest

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// sharedSelftest makes the fault-free runs (selftest.clean) once for all tests.
var sharedSelftest = sync.OnceValues(func() (*selftest, error) {
	s := &selftest{options: Options{Dir: "../../../.."}}
	return s, s.makeCleanRuns(context.Background())
})

func withCleanRuns(t *testing.T) *selftest {
	t.Helper()
	if !counters.Enabled {
		t.Skip("this build does not count")
	}
	s, err := sharedSelftest()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Each mutant lists the verdicts that it expects of the judges (diff, lock and gate). This test tries all outcome
// mutants (such as a lost message), all harmless changes, and a sample of the work and limit mutants, which add events
// such as a decode. "make selftest" also tries the rest and the mutants that edit the source, which takes minutes.
func TestMutantsGetExpectedVerdicts(t *testing.T) {
	testutil.Slow(t)
	s := withCleanRuns(t)
	limits, err := s.limitMutants()
	if err != nil {
		t.Fatal(err)
	}
	workSample := group{name: "work"}
	for i, work := range s.workMutants()[:len(extraWork)*len(extraWork)] {
		if i%len(extraWork) == i/len(extraWork) { // a different event and call site each time
			workSample.mutants = append(workSample.mutants, work)
		}
	}
	for _, tt := range []struct {
		group
		minTried int
	}{
		{group{"outcome", s.outcomeMutants()}, 40},
		{group{"limit", limits[:min(5, len(limits))]}, 5},
		{workSample, len(extraWork)},
		{group{harmlessGroup, s.harmlessChanges()}, 7},
	} {
		r, err := s.tryGroup(t.Context(), tt.group, bench.NewProgress(nil, 0))
		if err != nil {
			t.Fatal(err)
		}
		if r.tried < tt.minTried || len(r.wrongVerdicts) > 0 {
			t.Errorf("%s: %d tried, want at least %d; missed: %q", r.name, r.tried, tt.minTried, r.wrongVerdicts)
		}
	}
}

// There is a mutant for each event at each call site of each node, and for each path.
func TestWorkMutantsCoverEverySiteAndPath(t *testing.T) {
	if !counters.Enabled {
		t.Skip("this build has no call sites")
	}
	names := make(map[string]bool)
	var all strings.Builder
	for _, m := range new(selftest).workMutants() {
		if names[m.name] {
			t.Errorf("%s is there twice", m.name)
		}
		names[m.name] = true
		all.WriteString(m.name + "\n")
	}
	if want := 3 * len(counters.Sites()) * len(extraWork); len(names) != want {
		t.Errorf("%d mutants, want %d", len(names), want)
	}
	for _, scenario := range []string{bench.Micro, bench.Macro} {
		for _, path := range pathsOf(scenario) {
			if !strings.Contains(all.String(), ", "+scenario+" "+path+" node ") {
				t.Errorf("no mutant runs %s %s", scenario, path)
			}
		}
	}
}

// A mutant that a judge misses is named in the report, and fails the selftest.
func TestMissedMutant(t *testing.T) {
	s := withCleanRuns(t)
	unnoticed := mutant{
		name: "nothing is wrong", want: map[string]int{byDiff: failed, byLock: failed, byNoRise: failed}, reason: "lost",
		run: func(context.Context) (verdict.Record, error) { return s.clean, nil },
	}
	tried, err := s.tryGroup(t.Context(), group{"work", []mutant{unnoticed}}, bench.NewProgress(nil, 0))
	if err != nil {
		t.Fatal(err)
	}
	r := Report{groups: []groupResult{tried}, alarms: alarms{compared: 1}}
	var text strings.Builder
	if err := r.WriteText(&text); err != nil || r.ExitCode() != verdict.ExitFailed {
		t.Errorf("exit code %d, %v", r.ExitCode(), err)
	}
	want := `work: 1 tried, 0 got the expected verdict from each check that applies
  MISSED nothing is wrong: diff gives exit code 0, want 1, lock gives exit code 0, want 1, gate, no rise gives exit code 0, want 1, nothing failed with the reason "lost"
`
	if !strings.HasPrefix(text.String(), want) {
		t.Errorf("report is\n%s\nwant it to begin with\n%s", &text, want)
	}
}

func TestExitCode(t *testing.T) {
	noticed := []groupResult{{name: "work", tried: 3}}
	for _, tt := range []struct {
		name string
		r    Report
		want int
	}{
		{"all noticed", Report{noticed, alarms{compared: 1000, timeAlarms: 10}}, verdict.ExitOK},
		{"nothing tried", Report{}, verdict.ExitUnexamined},
		{"nothing compared", Report{groups: noticed}, verdict.ExitUnexamined},
		{"too many alarms", Report{noticed, alarms{compared: 1000, timeAlarms: 20}}, verdict.ExitFailed},
		{"no alarm in 100", Report{noticed, alarms{compared: 100}}, verdict.ExitOK},
		{"3 alarms in 100", Report{noticed, alarms{compared: 100, timeAlarms: 3}}, verdict.ExitUnexamined},
		{"too few to bound the rate", Report{noticed, alarms{compared: 10}}, verdict.ExitUnexamined},
		{"a count differs", Report{noticed, alarms{compared: 1000, countAlarms: 1}}, verdict.ExitFailed},
	} {
		if got := tt.r.ExitCode(); got != tt.want {
			t.Errorf("%s: exit code %d, want %d", tt.name, got, tt.want)
		}
	}
}

// alarms.interval is the exact interval. The expected values come from the formula of Clopper and Pearson, "The use of
// confidence or fiducial limits illustrated in the case of the binomial", Biometrika 1934.
func TestInterval(t *testing.T) {
	for _, tt := range []struct {
		timeAlarms, compared int
		low, high            float64
	}{
		{0, 1000, 0, 1 - math.Pow(0.025, 1.0/1000)},
		{1000, 1000, math.Pow(0.025, 1.0/1000), 1},
		{10, 1000, 0.004806, 0.018314},
		{1, 10, 0.002529, 0.445016},
	} {
		low, high := alarms{timeAlarms: tt.timeAlarms, compared: tt.compared}.interval()
		if math.Abs(low-tt.low) > 1e-6 || math.Abs(high-tt.high) > 1e-6 {
			t.Errorf("%d of %d: %v to %v, want %v to %v", tt.timeAlarms, tt.compared, low, high, tt.low, tt.high)
		}
	}
}

func TestAlarmRateIsDecidedAfterFourBatches(t *testing.T) {
	for n := range 4*comparisonsPerBatch + 1 {
		if a := (alarms{compared: 4 * comparisonsPerBatch, timeAlarms: n}); a.exitCode() == verdict.ExitUnexamined {
			t.Errorf("%+v is undecided", a)
		}
	}
}

func TestTwoRunsAreTooFewToDetectASlowdown(t *testing.T) {
	if s := withCleanRuns(t); detectsSlowdown(s.clean, s.clean) {
		t.Error("the control passes with too few runs for a timing verdict")
	}
}

func TestAAComparisonHasNoCountAlarm(t *testing.T) {
	withCleanRuns(t)
	o := smallOptions()
	o.Scenarios, o.Paths, o.Archive, o.Runs = []string{bench.Micro}, []string{"zerocopy"}, "memory", runsPerComparison
	runs, err := bench.Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	var a alarms
	if err := a.compare(runs); err != nil || a.compared != 1 || a.countAlarms != 0 {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestSourceMutantsApply(t *testing.T) {
	for _, m := range append([]sourceMutant{unsafeMutant, deadlockMutant}, sourceMutants...) {
		if _, err := m.apply("../../../.."); err != nil {
			t.Error(err)
		}
	}
	m := sourceMutants[0]
	m.old = "not in the source"
	if _, err := m.compile(t.Context(), "../../../..", t.TempDir()); err == nil || !strings.Contains(err.Error(), "0 times, want once: adapt the mutant in "+mutantsFile) {
		t.Errorf("error %v", err)
	}
	if _, err := os.Stat(filepath.Join("../../../..", mutantsFile)); err != nil {
		t.Error(err)
	}
}

func TestRunRejectsEmptyOptions(t *testing.T) {
	if _, err := Run(t.Context(), Options{}); err == nil {
		t.Error("no comparisons: no error")
	}
}
