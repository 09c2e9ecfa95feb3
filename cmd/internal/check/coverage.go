package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/lists"
	"github.com/msgpath/msgpath/internal/trace/alias"
)

// coverage is the observations of the step cover.
type coverage struct {
	changed  []*change.Function
	edited   []*change.Function // those of changed that the base has too
	missed   []*change.Function // by all benchmarks
	compared []*change.Function // entered by a benchmark that works on both sides
	leftOut  []leftOut
}

// A leftOut is a benchmark that could not say which functions it enters.
type leftOut struct {
	name string
	*failure
}

// leavesOut reports whether an error is the failure of a benchmark, and then records it.
func (c *coverage) leavesOut(name string, err error) bool {
	f, ok := errors.AsType[*failure](err)
	if ok {
		c.leftOut = append(c.leftOut, leftOut{name, f})
	}
	return ok
}

// cover finds the changed functions that no measured benchmark enters.
func (s *session) cover(ctx context.Context, m measurements, x *alias.Examination) (c coverage, err error) {
	if x == nil || !m.isTraceable() {
		return c, nil
	}
	c.changed = s.change.Functions()
	if !s.wantsBenchmarks() {
		return c, nil
	}
	for _, p := range s.change.Packages {
		for _, e := range p.Edits() {
			if e.Before != nil {
				c.edited = append(c.edited, e.After)
			}
		}
	}
	c.missed = slices.Clone(c.changed)
	p := newProfiler(s.head, x, c.changed)
	for _, pkg := range p.reaching(c.changed) {
		for _, t := range m.trials {
			sought := c.missed
			if t.before.works() {
				sought = lists.Except(c.changed, c.compared)
			}
			if t.Package != pkg || !t.after.works() || !slices.Contains(p.reaching(sought), pkg) {
				continue
			}
			s.log.progress("looking for changed functions in %s", t.Benchmark)
			names := t.after.names
			if t.after.isBroken() {
				names = fullNames(t.after.valid())
			}
			entered, err := p.entered(ctx, pkg, benchmarkRun(names, t.after.iterations))
			if c.leavesOut(t.Function+" with coverage", err) {
				continue
			} else if err != nil {
				return c, err
			}
			c.missed = lists.Except(c.missed, entered)
			if t.before.works() {
				c.compared = append(c.compared, entered...)
			}
		}
	}
	return c, nil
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

// entered runs benchmarks or tests of a package, and returns the changed functions that they enter. If they
// fail or time out, the functions come with the *failure.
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
	_, runErr := runBinary(ctx, binary, r)
	if runErr == nil {
		return marks.EnteredByTests()
	}
	entered, err := marks.Entered()
	return entered, cmp.Or(err, runErr)
}

// isUnreached reports whether functions have changed, and no compared benchmark was seen to enter one.
func (c coverage) isUnreached() bool { return len(c.changed) > 0 && len(c.compared) == 0 }

// describe adds the coverage to the remarks.
func (c coverage) describe(r *remarks) {
	switch {
	case len(c.missed) == 0:
		return
	case c.isUnreached():
		// The base cannot run the benchmark of a new function, so an edited one is the better choice.
		r.caveat("write a benchmark for %s", slices.Concat(lists.Among(c.missed, c.edited), c.missed)[0])
	default:
		r.caveat("%d of %d changed functions ran in no benchmark", len(c.missed), len(c.changed))
	}
	if len(c.changed) > 1 { // or else the caveat has named it
		for _, f := range c.missed {
			r.noteAbout("not run by any benchmark", f.String())
		}
	}
	for _, l := range c.leftOut {
		r.noteAbout(fmt.Sprintf("left out, because it %v", l.failure), l.name)
	}
}
