package check

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/trace/alias"
)

// coverage is the observations of the step cover.
type coverage struct {
	changed []*change.Function
	missed  []*change.Function // by all benchmarks
	leftOut []leftOut

	searchCut bool // the search for unit tests that enter the missed functions, by searchTime
	tests     []testedWork
}

// A leftOut is a benchmark or test that could not say which functions it enters, or how much work they do.
type leftOut struct {
	name string
	*failure
}

// leavesOut reports whether an error is the failure of a benchmark or test, and then records it.
func (c *coverage) leavesOut(name string, err error) bool {
	f, ok := errors.AsType[*failure](err)
	if ok {
		c.leftOut = append(c.leftOut, leftOut{name, f})
	}
	return ok
}

// cover finds the changed functions that no measured benchmark enters, and then tries the unit tests on them.
func (s *session) cover(ctx context.Context, m measurements, x *alias.Examination) (c coverage, err error) {
	isTraceable := m.unverified == "" && !slices.ContainsFunc(m.trials, trial.isNewlyBroken)
	if x == nil || !s.wantsBenchmarks() || !isTraceable {
		return c, nil
	}
	c.changed = s.change.Functions()
	c.missed = slices.Clone(c.changed)
	p := newProfiler(s.head, x, c.changed)
	for _, pkg := range p.reaching(c.changed) {
		for _, t := range m.trials {
			if t.Package != pkg || !t.after.works() || !slices.Contains(p.reaching(c.missed), pkg) {
				continue
			}
			s.log.progress("looking for changed functions in %s", t.Benchmark)
			names := t.after.names
			if t.after.isBroken() {
				names = fullNames(t.after.valid())
			}
			entered, err := p.entered(ctx, pkg, benchmarkRun(names, t.after.iterations))
			if err != nil && !c.leavesOut(t.Function+" with coverage", err) {
				return c, err
			}
			c.missed = slices.DeleteFunc(c.missed, func(f *change.Function) bool { return slices.Contains(entered, f) })
		}
	}
	if len(c.missed) == 0 || !s.Settings.RunsTests() {
		return c, nil
	}
	search := coverage{changed: c.changed, missed: c.missed}
	if err := s.traceTests(ctx, &search, p); err != nil {
		return c, err
	}
	search.logSearch(s.log)
	c.tests = search.tests
	return c, nil
}

// logSearch says why the search for unit tests may have found fewer than there are. That is no part of the
// verdict, which already names the functions as not run, and takes only advice from tests.
func (c coverage) logSearch(log *logger) {
	for _, l := range c.leftOut {
		log.logf("no advice from %s, because it %v", l.name, l.failure)
	}
	switch {
	case c.searchCut:
		log.logf("the search for tests of the functions that no benchmark ran ended after %s", searchTime)
	case len(c.tests) == 0:
		log.logf("no advice, because no unchanged test runs the functions that no benchmark ran")
	}
}

// A profiler finds out which changed functions of the working tree a benchmark or a test enters.
//
// It has runs of its own, and the test binaries of the aliasing check.
type profiler struct {
	head        *side
	examination *alias.Examination
	packages    []string            // that have changed functions
	importers   map[string][]string // for each of them, the other packages whose tests import it
}

func newProfiler(head *side, x *alias.Examination, changed []*change.Function) *profiler {
	p := &profiler{head: head, examination: x, importers: make(map[string][]string)}
	for _, f := range changed {
		path := f.Package.ImportPath
		if slices.Contains(p.packages, path) {
			continue
		}
		p.packages = append(p.packages, path)
		for _, importer := range head.Importers(path) {
			p.importers[path] = append(p.importers[path], importer.ImportPath)
		}
	}
	return p
}

// reaching returns the packages whose tests can enter some of the functions, the functions' own first.
func (p *profiler) reaching(functions []*change.Function) (packages []string) {
	add := func(path string) {
		if !slices.Contains(packages, path) {
			packages = append(packages, path)
		}
	}
	for _, f := range functions {
		add(f.Package.ImportPath)
	}
	for _, own := range slices.Clone(packages) {
		for _, importer := range p.importers[own] {
			add(importer)
		}
	}
	return packages
}

// build returns the test binary of a package, or a *failure if the user's code does not build.
func (p *profiler) build(ctx context.Context, pkg string) (*gotree.Binary, error) {
	binary, err := p.examination.Marked(ctx, pkg)
	if broken, ok := errors.AsType[*gotree.BuildError](err); ok {
		return nil, &failure{kind: doesNotBuild, output: broken.Output}
	}
	return binary, err
}

// entered runs benchmarks or tests of a package, and returns the changed functions that they enter.
func (p *profiler) entered(ctx context.Context, pkg string, r gotree.Run) ([]*change.Function, error) {
	binary, err := p.build(ctx, pkg)
	if err != nil {
		return nil, err
	}
	marks, err := p.examination.NewMarks()
	if err != nil {
		return nil, err
	}
	defer marks.Remove()
	r.Env = []string{marks.Variable()}
	if _, err := runBinary(ctx, binary, r); err != nil {
		return nil, err
	}
	return marks.EnteredByTests()
}

// describe adds the coverage and the advice to the remarks.
func (c coverage) describe(r *remarks) {
	switch {
	case len(c.missed) == 0:
		return
	case len(c.changed) == 1:
		r.caveat("no benchmark ran the changed function")
	default:
		r.caveat("%d of %d changed functions ran in no benchmark", len(c.missed), len(c.changed))
	}
	for _, f := range c.missed {
		r.noteAbout("not run by any benchmark", f.String())
	}
	for _, l := range c.leftOut {
		r.noteAbout(fmt.Sprintf("left out, because it %v", l.failure), l.name)
	}
	for _, t := range c.tests {
		t.advise(r)
	}
}
