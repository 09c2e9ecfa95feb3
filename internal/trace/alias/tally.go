package alias

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/abridge"
	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/plural"
	"github.com/msgpath/msgpath/verdict"
)

// A tally is what the runs of the working tree have left unexamined.
type tally struct {
	untested []string // changed packages of which no test ran
	failed   []string // tests and benchmarks
}

func (x *Examination) limit(format string, args ...any) {
	x.after.Limitations = append(x.after.Limitations, fmt.Sprintf(format, args...))
}

// count adds a run to what was examined.
func (x *Examination) count(pkg string, r run) error {
	if !r.has(started) && len(r.cases) > 0 {
		return errors.New("the check did not start in the tests of " + pkg + "; it needs 1 GiB of address space, so see ulimit -v")
	}
	if len(r.cases) == 0 && !r.endedEarly {
		x.limit("no test of %s ran", pkg)
		x.untested = append(x.untested, pkg)
		if !r.has(invalid) && !r.has(lent) { // as TestMain may have caused
			return nil
		}
	}
	x.explainGaps(pkg, r)
	x.after.Packages++
	x.after.AllTests += r.allTests
	for _, c := range r.cases {
		switch {
		case c.isUnwatched:
		case c.IsBenchmark():
			x.after.Benchmarks++
		default:
			x.after.Tests++
		}
		if c.Status == gotree.Failed && !slices.Contains(x.failed, c.Name) {
			x.failed = append(x.failed, c.Name)
		}
	}
	return nil
}

// explainGaps says why a run has watched less than its package has, and logs its crashes.
func (x *Examination) explainGaps(pkg string, r run) {
	var logged []string
	for _, p := range r.processes {
		if p.crash != "" && !slices.Contains(logged, p.culprit()) {
			logged = append(logged, p.culprit())
			x.Logf("the run of %s crashed under the aliasing check:\n%s", pkg, p.crash)
		}
	}
	if len(r.stopped) > 0 {
		x.Logf("still running in %s at the time limit: %s", pkg, listed(r.stopped))
	}

	if r.hasCrashed {
		x.limit("the run of %s crashed", pkg)
	}
	if r.sparesUnchanged {
		x.limit("watching the arguments of unchanged methods, such as Write, crashed the run of %s, which continued without watching them", pkg)
	}
	for _, o := range r.overruns {
		x.limit("the time limit of %s cut off %s of %s, and GOFLAGS=-timeout=%s raises it", brief(o.limit), o.what(), pkg, brief(o.advice()))
	}
	if slices.ContainsFunc(r.cases, func(c outcome) bool { return c.isUnwatched }) {
		x.limit("the run of %s used up the memory for watching", pkg)
	}
	if len(r.hung) > 0 {
		x.limit("left out %s, which reached the time limit when measured", listed(r.hung))
	}
}

// An overrun is a time limit that has kept some tests, or some benchmarks, from ending.
type overrun struct {
	limit        time.Duration
	cases        int
	isBenchmarks bool
}

func (o overrun) what() string {
	if o.isBenchmarks {
		return plural.Of(o.cases, "benchmark", "benchmarks")
	}
	return plural.Of(o.cases, "test", "tests")
}

// advice returns a longer limit. That of benchmarks is shorter by default, and the flag must not lower that of tests.
func (o overrun) advice() time.Duration { return max(2*o.limit, 20*time.Minute) }

// brief writes 10m for ten minutes, as a user would.
func brief(d time.Duration) string {
	if text, isWhole := strings.CutSuffix(d.String(), "m0s"); isWhole {
		return text + "m"
	}
	return d.String()
}

func listed(names []string) string { return strings.Join(abridge.List(names, "%d more"), ", ") }

// sumUp completes the account of what ran, after the last run.
func (x *Examination) sumUp(entered []*change.Function) {
	switch missed := len(x.functions) - len(entered); {
	case x.after.Packages == 0:
		x.after = verdict.Aliasing{Unchecked: strings.Join(x.after.Limitations, ", and ")}
	case missed == 0:
	case len(x.functions) == 1:
		x.limit("these runs did not enter the changed function")
	default:
		x.limit("these runs did not enter %d of %d changed functions", missed, len(x.functions))
	}
	if len(x.failed) > 0 {
		x.limit("%s failed in this run, which does not fail the check", listed(x.failed))
	}
}
