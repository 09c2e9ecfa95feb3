package alias

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// A script simulates a test binary. Each word of its text is a case (a test or benchmark), in source order, with its
// traits after colons. A loan is a copy of some bytes that the check watches. A case passes in one minute and needs no
// room for loans, unless it has one of these traits:
//
//	edited, naming, hung   see [suite]
//	fails, skips, panics, exits, hangs
//	capacity               it panics if unedited methods get loans as arguments
//	flaky                  it panics the first time
//	needs=A                it fails unless A has passed in the same process
//	awaits=A               it hangs unless A has passed in the same process
//	room=N                 it needs room for N loans, and a process has room for 10
type script struct {
	suite
	traits  map[string][]string
	started []string // the cases of each process so far, with "spared" if job.skipsUneditedMethods was set
	hasRun  map[string]bool
}

func parseScript(text string) *script {
	s := &script{traits: make(map[string][]string), hasRun: make(map[string]bool)}
	for word := range strings.FieldsSeq(text) {
		parts := strings.Split(word, ":")
		name := parts[0]
		s.traits[name] = parts[1:]
		if strings.HasPrefix(name, "Benchmark") {
			s.benchmarks = append(s.benchmarks, name)
		} else {
			s.tests = append(s.tests, name)
		}
		for trait, list := range map[string]*[]string{"edited": &s.edited, "naming": &s.naming, "hung": &s.hung} {
			if slices.Contains(parts, trait) {
				*list = append(*list, name)
			}
		}
	}
	return s
}

func (s *script) start(_ context.Context, j job, limit time.Duration) (process, error) {
	text := strings.Join(j.names, " ")
	if j.skipsUneditedMethods {
		text += " spared"
	}
	s.started = append(s.started, text)
	p := process{job: j, reports: "started\t\t\t0\tfalse\tfalse\tfalse\t\t\t\n"}
	room := 10
	for _, name := range j.names {
		p.cases = append(p.cases, gotree.Case{Name: name, Status: gotree.Running})
		status := gotree.Skipped
		if !p.isFull {
			status = s.runCase(&p, name, &room)
		}
		if p.took > limit {
			p.took = limit
			p.timedOut = true
			status = gotree.Running
		}
		p.latestCase = gotree.Case{Name: name, Status: status}
		p.cases[len(p.cases)-1] = p.latestCase
		if p.timedOut || p.crash != "" {
			break
		}
	}
	return p, nil
}

func (s *script) runCase(p *process, name string, room *int) gotree.Status {
	isFirstTime := !s.hasRun[name]
	s.hasRun[name] = true
	p.took += time.Minute
	for _, trait := range s.traits[name] {
		var roomNeeded int
		if _, err := fmt.Sscanf(trait, "room=%d", &roomNeeded); err == nil {
			*room -= roomNeeded
			if *room < 0 {
				p.isFull, p.casesWhenFull = true, slices.Clone(p.cases)
			}
		}
		needed, needs := strings.CutPrefix(trait, "needs=")
		awaited, awaits := strings.CutPrefix(trait, "awaits=")
		switch {
		case trait == "fails" || needs && !slices.Contains(namesWith(p.cases, gotree.Passed), needed):
			return gotree.Failed
		case trait == "skips":
			return gotree.Skipped
		case trait == "hangs", awaits && !slices.Contains(namesWith(p.cases, gotree.Passed), awaited):
			p.took += time.Hour
		case trait == "exits":
			p.crash = "exit status 1"
			return gotree.Running
		case trait == "panics" || trait == "capacity" && !p.skipsUneditedMethods || trait == "flaky" && isFirstTime:
			p.crash = "panic: " + name
			return gotree.Failed
		}
	}
	return gotree.Passed
}

func TestSchedule(t *testing.T) {
	const (
		spared = "; watching the arguments of unchanged methods, such as Write, crashed the run of p, which continued without watching them"
		failed = " failed in this run, which does not fail the check"
		raise  = " of p, and GOFLAGS=-timeout=20m raises it"
	)
	tests := []struct{ name, script, processes, ran, limitations, logged string }{
		{"no test of the change", "A B BenchmarkC", "A B | BenchmarkC", "2 tests and 1 benchmark", "", ""},
		{"only tests of the change", "A:edited B:edited:fails", "A B", "2 tests and 0 benchmarks", "; B" + failed, ""},
		{"the order", "A B:naming C:edited D", "A B C D", "4 tests and 0 benchmarks", "", ""},
		{"a test of the change needs another", "A B:edited:needs=A", "A B", "2 tests and 0 benchmarks", "", ""},
		{"it is skipped", "A B:edited:skips", "A B", "1 of 2 tests and 0 benchmarks", "", ""},
		{"another needs a test of the change", "A:naming B C:needs=A", "A B C", "3 tests and 0 benchmarks", "", ""},
		{"an edited one needs it", "A:naming B:edited:needs=A", "A B", "2 tests and 0 benchmarks", "", ""},
		{
			"a long suite", "A B C D E F G H I J K L M:edited BenchmarkN", "A B C D E F G H I J K L M | M | BenchmarkN",
			"11 of 13 tests and 1 benchmark", "; the time limit of 10m cut off 2 tests" + raise, "time limit: K",
		},
		{"a test of the change waits for another", "A B:naming:awaits=A", "A B", "2 tests and 0 benchmarks", "", ""},
		{
			"the limit interrupts one", "A B C D E F G H I J K:edited L:naming M:edited", "A B C D E F G H I J K L M | M | L | K",
			"13 tests and 0 benchmarks", "", "",
		},
		{
			"a test of the change hangs", "A B:edited:hangs C:edited D:naming", "A B C D | C | D | B",
			"3 of 4 tests and 0 benchmarks", "; the time limit of 10m cut off 1 test" + raise, "time limit: B",
		},
		{
			"benchmarks have less time", "A BenchmarkB BenchmarkC BenchmarkD", "A | BenchmarkB BenchmarkC BenchmarkD",
			"1 test and 2 benchmarks", "; the time limit of 2m cut off 1 benchmark" + raise, "time limit: BenchmarkD",
		},
		{
			"a benchmark has hung", "A BenchmarkB:hung:hangs BenchmarkC", "A | BenchmarkC",
			"1 test and 1 benchmark", "; left out BenchmarkB, which reached the time limit when measured", "",
		},
		{
			"crashes", "A:panics B:exits C", "A B C | A spared | B C | B spared | C",
			"3 tests and 0 benchmarks", "; the run of p crashed; A, B" + failed, "panic: A",
		},
		{
			"a loan crashes a test", "A B:capacity C:capacity BenchmarkD:capacity", "A B C | B spared | B | C spared | BenchmarkD spared",
			"3 tests and 1 benchmark", spared, "panic: B",
		},
		{
			"a crash that does not recur keeps the loans", "A:flaky B", "A B | A spared | A | B",
			"2 tests and 0 benchmarks", "; the run of p crashed; A" + failed, "panic: A",
		},
		{"the room runs out", "A:room=6 B:room=6 C:room=6 D", "A B C D | B C D | C D", "4 tests and 0 benchmarks", "", ""},
		{
			"one test needs more room than there is", "A B:room=11 C", "A B C | B C | C",
			"2 of 3 tests and 0 benchmarks", "; the run of p used up the memory for watching", "",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			binary := parseScript(tt.script)
			s := scriptedScheduler(binary)
			if err := s.runAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(binary.started, " | "); got != tt.processes {
				t.Errorf("processes: %s\nwant %s", got, tt.processes)
			}

			var log strings.Builder
			x := &Examination{Options: Options{Logf: func(format string, args ...any) { fmt.Fprintf(&log, format, args...) }}}
			if err := x.countRun("p", s.result()); err != nil {
				t.Fatal(err)
			}
			x.finishLimitations(nil)
			got := diff.WithAliasing(diff.Result{}, verdict.Record{}, verdict.Record{Aliasing: &x.after}).Aliasing
			if want := "ran " + tt.ran + " of 1 package; "; !strings.HasPrefix(got, want) {
				t.Errorf("line: %s\nwant %s", got, want)
			}
			if got := strings.Join(append([]string{""}, x.after.Limitations...), "; "); got != tt.limitations {
				t.Errorf("clauses: %s\nwant %s", got, tt.limitations)
			}
			if !strings.Contains(log.String(), tt.logged) || tt.logged == "" && log.Len() > 0 {
				t.Errorf("log: %s\nwant %s", &log, tt.logged)
			}
		})
	}
}

func scriptedScheduler(binary *script) *scheduler {
	return &scheduler{
		suite:                  binary.suite,
		runProcess:             binary.start,
		testLimit:              10 * time.Minute,
		benchmarkLimit:         2 * time.Minute,
		lendsToUneditedMethods: true,
		outcomes:               make(map[string]outcome),
	}
}

func TestRestartsAreBounded(t *testing.T) {
	var text strings.Builder
	for i := range 30 {
		fmt.Fprintf(&text, "T%d:panics ", i)
	}
	binary := parseScript(text.String())
	s := scriptedScheduler(binary)
	s.testLimit, s.lendsToUneditedMethods = time.Hour, false
	if err := s.runAll(t.Context()); err != nil || len(binary.started) != 10 {
		t.Errorf("%d processes, and %v", len(binary.started), err)
	}
}

func TestNamesFitIntoAnArgument(t *testing.T) {
	long := strings.Repeat("x", 45<<10)
	binary := parseScript("A" + long + " B" + long + " C" + long)
	s := scriptedScheduler(binary)
	if err := s.runAll(t.Context()); err != nil || len(binary.started) != 2 || len(s.result().cases) != 3 {
		t.Errorf("%d processes ran %d tests, and %v", len(binary.started), len(s.result().cases), err)
	}
}

func TestCrashIn(t *testing.T) {
	tests := []struct{ name, output, want string }{
		{"a panic", "=== RUN A\n    a_test.go:1: panic: logged\npanic: one\n\tpanic: two\n\ngoroutine 1\n", "panic: one\n\tpanic: two\n\ngoroutine 1"},
		{"a long one", "fatal error: x\n" + strings.Repeat("frame\n", 99), "fatal error: x" + strings.Repeat("\nframe", 15)},
		{"an exit", "=== RUN A\nno database\n", "=== RUN A\nno database\nexit status 2"},
	}
	for _, tt := range tests {
		if got := crashIn(tt.output, "exit status 2"); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
