package check

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A workload is what one process of a test binary runs.
type workload struct {
	what  string // for messages, such as "the benchmark"
	flags []string
	limit time.Duration // 0: only the limit in testOptions applies
}

// benchmarkRun returns the workload of the benchmarks that a -bench pattern selects.
func benchmarkRun(bench string, iterations int) workload {
	return benchmarkRunFor(bench, strconv.Itoa(iterations)+"x")
}

func benchmarkRunFor(bench, benchtime string) workload {
	return workload{what: "the benchmark", flags: []string{"-test.run=^$", "-test.bench=" + bench, "-test.benchtime=" + benchtime}}
}

// testOptions are what go test takes from GOFLAGS for its test binaries.
type testOptions struct {
	flags []string
	limit time.Duration // of each run; go test applies -timeout only to tests, and check also to benchmarks
}

// passedOn are the test flags that neither select nor repeat what runs, nor write files.
var passedOn = []string{"benchmem", "failfast", "fullpath", "parallel", "short", "shuffle", "skip"}

func parseTestOptions(goflags string) (testOptions, error) {
	o := testOptions{limit: 10 * time.Minute} // as in go test
	for word := range strings.FieldsSeq(goflags) {
		flag := strings.TrimPrefix(strings.TrimLeft(strings.Trim(word, `"'`), "-"), "test.")
		name, value, _ := strings.Cut(flag, "=")
		if slices.Contains(passedOn, name) {
			o.flags = append(o.flags, "-test."+flag)
		}
		if name != "timeout" {
			continue
		}
		limit, err := time.ParseDuration(value)
		if err != nil {
			return o, fmt.Errorf("GOFLAGS: %s: want a duration, such as -timeout=20m", word)
		}
		if limit > 0 {
			o.limit = limit
		}
	}
	return o, nil
}

// run runs a workload as go test would. It returns what that printed, and the CPU time of the process.
func (t *tree) run(ctx context.Context, p program, w workload, env ...string) ([]byte, time.Duration, error) {
	file, err := t.build(ctx, p)
	if err != nil {
		return nil, 0, err
	}
	limit := t.test.limit
	if w.limit > 0 {
		limit = min(limit, w.limit)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	// A test binary has nothing to clean up, so it is killed when its time is up.
	binary := exec.CommandContext(limited, file, slices.Concat([]string{"-test.paniconexit0"}, t.test.flags, w.flags)...)
	binary.Dir = t.packages[p.pkg].Dir
	binary.Env = slices.Concat(binary.Environ(), t.env, env)
	binary.WaitDelay = time.Second // for the output of a process that it left running
	printed, err := binary.CombinedOutput()
	switch {
	case ctx.Err() != nil:
		return nil, 0, ctx.Err()
	case binary.ProcessState == nil && limited.Err() == nil:
		return nil, 0, fmt.Errorf("start the test binary of %s: %w", p.pkg, err)
	case binary.ProcessState != nil && binary.ProcessState.Success():
		return printed, binary.ProcessState.UserTime() + binary.ProcessState.SystemTime(), nil
	case limited.Err() != nil:
		return nil, 0, &failure{why: fmt.Sprintf("%s did not finish in %s", w.what, limit), output: string(printed), timedOut: true}
	}
	return nil, 0, &failure{why: w.what + " failed", output: string(printed) + binary.ProcessState.String()}
}
