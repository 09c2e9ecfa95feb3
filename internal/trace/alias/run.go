package alias

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/msgpath/msgpath/internal/procgroup"
)

// A run is what the tests and benchmarks of a package did.
type run struct {
	tests, benchmarks, failures int
	endedEarly                  bool
	events                      []event
}

var (
	testResult      = regexp.MustCompile(`(?m)^--- (PASS|FAIL): (Test|Example|Fuzz)`)
	benchmarkResult = regexp.MustCompile(`(?m)\s\d+\s+[\d.]+ ns/op`)
	failure         = regexp.MustCompile(`(?m)^--- FAIL: `)
	lastLine        = regexp.MustCompile(`(?m)^(PASS|FAIL)$`)
)

// run runs the tests and then the benchmarks in dir. Each get a process, so that a crash of one
// leaves the other its chance.
func (b *build) run(ctx context.Context, dir string) (r run, err error) {
	reports := b.binary + ".reports"
	if err := os.WriteFile(reports, nil, 0o600); err != nil {
		return r, err
	}
	for _, args := range [][]string{{"-test.v"}, {"-test.run=^$", "-test.bench=.", "-test.benchtime=10x"}} {
		printed, err := b.execute(ctx, dir, []string{"MSGPATH_FENCE=" + reports}, args...)
		if err != nil {
			return r, err
		}
		r.tests += len(testResult.FindAll(printed, -1))
		r.benchmarks += len(benchmarkResult.FindAll(printed, -1))
		r.failures += len(failure.FindAll(printed, -1))
		r.endedEarly = r.endedEarly || !lastLine.Match(printed)
	}
	text, err := os.ReadFile(reports)
	r.events = parseEvents(string(text))
	return r, err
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
