package alias

import (
	"context"
	"slices"

	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/lists"
)

// A run is what some tests and benchmarks of a package did, in any number of processes.
type run struct {
	of        *build
	processes []process
	events    []event

	cases    []outcome // those that passed or failed; one that ended its process has failed
	stopped  []string  // the cases that were running at a time limit
	hung     []string  // the benchmarks that [build.runAll] leaves out
	allTests int       // number of tests that the package has

	endedEarly      bool // by a crash or a time limit
	hasCrashed      bool // for another reason than the loans to unchanged methods
	sparesUnchanged bool // those loans have crashed it, and it has continued without them
	overruns        []overrun
}

func (r run) has(kind eventKind) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.kind == kind })
}

// getsAsFarAs reports whether each case that has had its turn in a process of the other side has had it in r,
// and has crashed or hung only if it did there too. Such an end hides nothing from one side alone.
func (r run) getsAsFarAs(other process) bool {
	var unfinished []string
	if other.timedOut {
		unfinished = other.running()
	} else if other.culprit() != "" {
		unfinished = []string{other.culprit()}
	}
	for _, name := range slices.Concat(namesWith(other.cases, gotree.Passed, gotree.Failed), unfinished) {
		i := slices.IndexFunc(r.cases, func(own outcome) bool { return own.Name == name })
		hadTurn := i >= 0 || slices.Contains(r.stopped, name)
		isFinished := i >= 0 && !r.cases[i].isCrash
		if !hadTurn || !isFinished && !slices.Contains(unfinished, name) {
			return false
		}
	}
	return true
}

// tests returns the names of the tests with a status. The failed ones include those that were running at a
// time limit, because a copy more or less can make a test hang. Only a further run can blame them.
func (r run) tests(status gotree.Status) (names []string) {
	for _, c := range r.cases {
		if c.Status == status {
			names = append(names, c.Name)
		}
	}
	if status == gotree.Failed {
		names = append(names, r.stopped...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return gotree.Case{Name: name}.IsBenchmark() })
}

// runAll runs the tests, and the benchmarks that the user has selected.
func (b *build) runAll(ctx context.Context) (run, error) {
	s := b.scheduler()
	err := s.runAll(ctx)
	b.processes, b.sparesUnchanged = s.processes, s.sparesUnchanged
	r := s.result()
	r.of = b
	return r, err
}

// runTests runs the named tests, with further variables in the environment.
func (b *build) runTests(ctx context.Context, names []string, env ...string) (run, error) {
	return b.runJob(ctx, job{names: names, env: env, sparesUnchanged: b.sparesUnchanged})
}

// runJob runs those cases of a job that the binary has.
func (b *build) runJob(ctx context.Context, j job) (run, error) {
	j.names = lists.Among(slices.Concat(b.tests, b.benchmarks), j.names)
	s := b.scheduler()
	err := s.runJob(ctx, j)
	r := s.result()
	r.of = b
	return r, err
}

func (b *build) scheduler() *scheduler {
	return &scheduler{
		suite:            b.suite,
		start:            b.start,
		testLimit:        b.Tree.SuiteLimit(),
		benchmarkLimit:   b.Tree.Limit,
		lendsToUnchanged: b.lendsToUnchanged,
		outcomes:         make(map[string]outcome),
	}
}
