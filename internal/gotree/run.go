package gotree

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/msgpath/msgpath/internal/procgroup"
)

// A Run says what one process of a test binary does.
type Run struct {
	Tests string // as go test -run takes it; "": none, and ".": all
	Skip  string // as go test -skip takes it, in addition to that of GOFLAGS

	// Benchtime, such as "10x", runs the benchmarks that both Benchmarks and the tree's [Options.Bench] select.
	Benchtime  string
	Benchmarks []string // top-level benchmarks, or the full names of sub-benchmarks; nil: all

	// Framed fills [Result.Cases]. It also makes testing.Verbose true, which can change what a benchmark does.
	Framed bool

	Dir   string        // "": that of the package
	Flags []string      // further ones of the test binary
	Env   []string      // added to the environment
	Limit time.Duration // the timeout of this run; 0 means [Tree.Limit]
}

// A Result is what one process of a test binary did.
type Result struct {
	Passed   bool
	TimedOut bool
	Limit    time.Duration // that applied
	State    string        // such as "exit status 1"
	CPU      time.Duration
	Output   []byte // standard output and standard error, without the marks of framing

	// Only a framed run has these.
	Cases    []Case // the top-level tests, examples, fuzz tests and benchmarks, in the order of their start
	Latest   Case   // the case that was the last to start, pause, continue or end
	Finished bool   // the binary has printed its last line, so it neither crashed nor timed out

	framed []byte // the output with its marks
}

// stackTime is how long a test that has timed out may take to print its goroutines.
const stackTime = 2 * time.Second

// Run starts the binary as go test would, and waits for it. A binary that fails is no error.
func (b *Binary) Run(ctx context.Context, r Run) (Result, error) {
	limit := cmp.Or(r.Limit, b.Tree.Limit)
	deadline := limit
	if r.Benchtime == "" { // -test.timeout applies only to tests
		deadline += stackTime
	}
	started := time.Now() // before the timer, so that a run that it ends has lasted for its limit
	limited, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()

	process := exec.CommandContext(limited, b.File, b.arguments(r, limit)...)
	process.Dir = cmp.Or(r.Dir, b.Package.Dir)
	path := "PATH=" + filepath.Join(b.Tree.Go["GOROOT"], "bin") + string(os.PathListSeparator) + os.Getenv("PATH")
	process.Env = slices.Concat(process.Environ(), []string{path}, r.Env)
	procgroup.Isolate(process)
	endGroup := func() error { return procgroup.Signal(process.Process, syscall.SIGKILL) }
	process.Cancel = endGroup
	process.WaitDelay = time.Second // for the output of a process that it left running

	output, err := process.CombinedOutput()
	if process.ProcessState == nil {
		if limited.Err() != nil {
			return Result{TimedOut: true, Limit: limit}, ctx.Err()
		}
		return Result{}, fmt.Errorf("start the test binary of %s: %w", b.Package.ImportPath, err)
	}
	_ = endGroup() // usually nobody is left

	state := process.ProcessState
	result := Result{Passed: state.Success(), Limit: limit, State: state.String(), CPU: state.UserTime() + state.SystemTime(), Output: output}
	result.TimedOut = !result.Passed && time.Since(started) >= limit
	if r.Framed {
		result.readFrames()
	}
	return result, ctx.Err()
}

func (b *Binary) arguments(r Run, limit time.Duration) []string {
	args := append([]string{"-test.paniconexit0", "-test.run=^$"}, b.Tree.Go.testFlags()...)
	if limit < noLimit/2 { // what is left of no limit is none either
		args = append(args, "-test.timeout="+limit.String())
	}
	if r.Tests != "" {
		args = append(args, "-test.run="+r.Tests)
	}
	if skipped, _ := b.Tree.Go.Flag("skip"); r.Skip != "" && skipped != "" {
		args = append(args, "-test.skip="+skipped+"|"+r.Skip)
	} else if r.Skip != "" {
		args = append(args, "-test.skip="+r.Skip)
	}
	if r.Benchtime != "" {
		args = append(args, "-test.bench="+b.Tree.Bench.flag(r.Benchmarks), "-test.benchtime="+r.Benchtime)
	}
	if r.Framed {
		args = append(args, "-test.v=test2json")
	}
	return append(args, r.Flags...)
}
