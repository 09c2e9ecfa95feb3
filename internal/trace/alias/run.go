package alias

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/gotree"
)

// A run is what some tests and benchmarks of a package did.
type run struct {
	cases      []gotree.Case // those that passed or failed; one that ended its process has failed
	endedEarly bool
	crashes    []string // the cases that ended their process
	events     []event
}

func (r run) has(kind eventKind) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.kind == kind })
}

// getsAsFarAs reports whether each case of another run has had its turn in r, and has crashed only if it
// did there too. Such a crash hides nothing from one of the runs alone.
func (r run) getsAsFarAs(other run) bool {
	for _, c := range other.cases {
		hadTurn := slices.ContainsFunc(r.cases, func(own gotree.Case) bool { return own.Name == c.Name })
		if !hadTurn || slices.Contains(r.crashes, c.Name) && !slices.Contains(other.crashes, c.Name) {
			return false
		}
	}
	return true
}

// tests returns the names of the tests with a status.
func (r run) tests(status gotree.Status) (names []string) {
	for _, c := range r.cases {
		if c.Status == status && !c.IsBenchmark() {
			names = append(names, c.Name)
		}
	}
	return names
}

// A test that counts allocations may fail under the check, and must not stop the others.
var keepGoing = []string{"-test.failfast=false"}

// runAll runs the tests, and then the benchmarks that the user has selected. Each get a process, so that a
// crash of one leaves the other its chance.
func (b *build) runAll(ctx context.Context) (run, error) {
	return b.withReports(func(r *run, env []string) error {
		if err := b.addTests(ctx, r, ".", env); err != nil || !b.hasBenchmarks() {
			return err
		}
		result, err := b.Run(ctx, gotree.Run{Benchtime: "10x", Framed: true, Flags: keepGoing, Env: env})
		r.add(result)
		return err
	})
}

// runTests runs the named tests, with further variables in the environment.
func (b *build) runTests(ctx context.Context, names []string, more ...string) (run, error) {
	return b.withReports(func(r *run, env []string) error {
		return b.addTests(ctx, r, anyOf(names), append(env, more...))
	})
}

func anyOf(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, regexp.QuoteMeta(name))
	}
	return "^(" + strings.Join(quoted, "|") + ")$"
}

// withReports calls start with the environment that turns the check on, and collects the events.
func (b *build) withReports(start func(r *run, env []string) error) (r run, err error) {
	reports := b.File + ".reports"
	if err := os.WriteFile(reports, nil, 0o600); err != nil {
		return r, err
	}
	if err := start(&r, []string{"MSGPATH_FENCE=" + reports}); err != nil {
		return r, err
	}
	text, err := os.ReadFile(reports)
	r.events = parseEvents(string(text))
	return r, err
}

func (b *build) hasBenchmarks() bool {
	for _, name := range b.Package.TestFiles() {
		text := strings.Join(b.files[name].lines, "\n")
		if slices.ContainsFunc(gotree.BenchmarksIn([]byte(text)), b.Tree.Bench.Enters) {
			return true
		}
	}
	return false
}

// addTests runs the tests that match a pattern. After a crash it starts again, with those that have not
// had their turn.
func (b *build) addTests(ctx context.Context, r *run, pattern string, env []string) error {
	const (
		maxStarts   = 10
		maxArgument = 100 << 10 // Linux allows 128 KiB
	)
	start := time.Now()
	next := gotree.Run{Tests: pattern, Framed: true, Flags: keepGoing, Env: env}
	var done []string
	for range maxStarts {
		result, err := b.Run(ctx, next)
		if err != nil {
			return err
		}
		ended := r.add(result)
		done = append(done, ended...)
		next.Skip = anyOf(done)
		if result.Finished || len(ended) == 0 || len(next.Skip) > maxArgument || time.Since(start) >= b.Tree.Limit {
			break
		}
	}
	return nil
}

// add records what one process did, and returns the cases that have had their turn. If the process
// ended while some were running, the last of those is taken for the cause.
func (r *run) add(result gotree.Result) (ended []string) {
	r.endedEarly = r.endedEarly || !result.Finished
	for i, c := range slices.Backward(result.Cases) {
		if c.Status == gotree.Running {
			result.Cases[i].Status = gotree.Failed
			break
		}
	}
	for _, c := range slices.Backward(result.Cases) {
		if c.Status == gotree.Failed && !result.Finished { // a test that panics is reported as failed first
			r.crashes = append(r.crashes, c.Name)
			break
		}
	}
	for _, c := range result.Cases {
		switch c.Status {
		case gotree.Passed, gotree.Failed:
			r.cases = append(r.cases, c)
			ended = append(ended, c.Name)
		case gotree.Skipped:
			ended = append(ended, c.Name)
		}
	}
	return ended
}
