package alias

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/msgpath/msgpath/internal/procgroup"
)

// A run is what the tests and benchmarks of a package did.
type run struct {
	tests, benchmarks int
	failed            []string // tests and benchmarks
	endedEarly        bool
	events            []event
}

var (
	testResult      = regexp.MustCompile(`(?m)^--- (PASS|FAIL): (Test|Example|Fuzz)`)
	benchmarkResult = regexp.MustCompile(`(?m)\s\d+\s+[\d.]+ ns/op`)
	failure         = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)
	lastLine        = regexp.MustCompile(`(?m)^(PASS|FAIL)$`)
)

// run runs the tests and then the benchmarks in dir. Each get a process, so that a crash of one
// leaves the other its chance.
func (b *build) run(ctx context.Context, dir string) (r run, err error) {
	reports := b.binary + ".reports"
	if err := os.WriteFile(reports, nil, 0o600); err != nil {
		return r, err
	}
	env := []string{"MSGPATH_FENCE=" + reports}
	if err := b.runTests(ctx, &r, dir, env); err != nil {
		return r, err
	}
	printed, err := b.execute(ctx, dir, env, "-test.run=^$", "-test.bench=.", "-test.benchtime=10x")
	if err != nil {
		return r, err
	}
	r.add(printed)
	text, err := os.ReadFile(reports)
	r.events = parseEvents(string(text))
	return r, err
}

// runTests runs the tests. After a crash it starts again, with those that have not had their turn.
func (b *build) runTests(ctx context.Context, r *run, dir string, env []string) error {
	const (
		mostStarts      = 10
		longestArgument = 128 << 10 // of Linux
	)
	deadline := time.Now().Add(b.TimeLimit)
	skip := "-test.skip=^$"
	for _, flag := range b.TestFlags {
		if pattern, ok := strings.CutPrefix(flag, "-test.skip="); ok && pattern != "" {
			skip = flag
		}
	}
	for range mostStarts {
		printed, err := b.execute(ctx, dir, env, "-test.v", skip)
		if err != nil {
			return err
		}
		r.add(printed)
		done := testsDone(printed)
		skip += "|^(" + strings.Join(done, "|") + ")$"
		if lastLine.Match(printed) || len(done) == 0 || len(skip) >= longestArgument || time.Now().After(deadline) {
			break
		}
	}
	return nil
}

var (
	testEnded   = regexp.MustCompile(`(?m)^--- (?:PASS|FAIL|SKIP): ([\pL\pN_]+)`)
	testRunning = regexp.MustCompile(`(?m)^=== (?:RUN|CONT) +([\pL\pN_]+)`)
)

// testsDone returns the test functions that have ended, and the one that was the last to run.
func testsDone(printed []byte) (names []string) {
	running := testRunning.FindAllSubmatch(printed, -1)
	for _, m := range append(testEnded.FindAllSubmatch(printed, -1), running[max(len(running)-1, 0):]...) {
		names = append(names, string(m[1]))
	}
	return names
}

// add counts what one process has printed.
func (r *run) add(printed []byte) {
	r.tests += len(testResult.FindAll(printed, -1))
	r.benchmarks += len(benchmarkResult.FindAll(printed, -1))
	for _, m := range failure.FindAllSubmatch(printed, -1) {
		r.failed = append(r.failed, string(m[1]))
	}
	r.endedEarly = r.endedEarly || !lastLine.Match(printed)
}

// execute returns what the test binary printed, however it ended.
func (b *build) execute(ctx context.Context, dir string, env []string, args ...string) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, b.TimeLimit)
	defer cancel()
	// A test that counts allocations may fail under the check, and must not stop the others.
	binary := exec.CommandContext(limited, b.binary, slices.Concat(b.TestFlags, []string{"-test.failfast=false"}, args)...)
	binary.Dir = dir
	binary.Env = slices.Concat(binary.Environ(), b.tree.Env, env)
	procgroup.Isolate(binary) // a test that hangs may have started servers
	binary.Cancel = func() error { return procgroup.Signal(binary.Process, syscall.SIGKILL) }
	binary.WaitDelay = time.Second // for the output of a process that it left running
	printed, err := binary.CombinedOutput()
	if binary.ProcessState != nil || ctx.Err() != nil {
		err = ctx.Err()
	}
	return printed, err
}
