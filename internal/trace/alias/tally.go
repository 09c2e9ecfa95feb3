package alias

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/abridge"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
)

// A tally is what the runs of the working tree have left unexamined.
type tally struct {
	untested []string // changed packages of which no test ran
	failed   []string // tests and benchmarks
}

func (x *examination) limit(format string, args ...any) {
	x.after.Limitations = append(x.after.Limitations, fmt.Sprintf(format, args...))
}

// count adds a run to what was examined.
func (x *examination) count(pkg string, r run) error {
	if !r.has(started) && len(r.cases) > 0 {
		return errors.New("the check did not start in the tests of " + pkg + "; it needs 1 GiB of address space, so see ulimit -v")
	}
	switch {
	case r.endedEarly:
		x.limit("the run of %s crashed or timed out", pkg)
	case len(r.cases) == 0:
		x.limit("no test of %s ran", pkg)
		x.untested = append(x.untested, pkg)
		if !r.has(invalid) && !r.has(lent) { // as TestMain may have caused
			return nil
		}
	}
	if r.has(full) {
		x.limit("the run of %s used up the memory for watching", pkg)
	}
	x.after.Packages++
	for _, c := range r.cases {
		if c.IsBenchmark() {
			x.after.Benchmarks++
		} else {
			x.after.Tests++
		}
		if c.Status == gotree.Failed && !slices.Contains(x.failed, c.Name) {
			x.failed = append(x.failed, c.Name)
		}
	}
	return nil
}

// sumUp completes the account of what ran, after the last run.
func (x *examination) sumUp() {
	if x.after.Packages == 0 {
		x.after = verdict.Aliasing{Unchecked: strings.Join(x.after.Limitations, ", and ")}
	}
	if len(x.failed) > 0 {
		x.limit("%s failed in this run, which does not fail the check", strings.Join(abridge.List(x.failed, "%d more"), ", "))
	}
}
