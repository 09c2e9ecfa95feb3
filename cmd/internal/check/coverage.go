package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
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
func (s *session) cover(ctx context.Context, m measurements) (c coverage, err error) {
	isTraceable := m.unverified == "" && !slices.ContainsFunc(m.trials, trial.isNewlyBroken)
	if s.change == nil || !s.wantsBenchmarks() || !isTraceable {
		return c, nil
	}
	c.changed = s.change.Functions()
	c.missed = slices.Clone(c.changed)
	p := newProfiler(s.head, c.changed)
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
			c.missed = slices.DeleteFunc(c.missed, func(f *change.Function) bool { return entered[f] })
		}
	}
	if len(c.missed) == 0 || !s.Settings.RunsTests() {
		return c, nil
	}
	search := coverage{missed: c.missed}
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
// It has test binaries and runs of its own. Counters of coverage change what the compiler inlines,
// and with that what a function allocates, so no count may come from a binary that has them.
type profiler struct {
	head      *side
	packages  []string            // that have changed functions
	importers map[string][]string // for each of them, the other packages whose tests import it
	lines     map[change.Position]change.FunctionLine
}

func newProfiler(head *side, changed []*change.Function) *profiler {
	p := &profiler{head: head, importers: make(map[string][]string), lines: change.LinesOf(changed)}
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

// programOf returns the test binary that has coverage of the changed packages. It is traced too, and
// runs with tracing off, so that all other packages are in the build cache already.
func (p *profiler) programOf(pkg string) program {
	return program{pkg: pkg, traced: true, covered: strings.Join(p.packages, ",")}
}

// coveredBlock matches a line of a profile whose block has run: FILE:LINE.COLUMN,LINE.COLUMN STATEMENTS COUNT.
var coveredBlock = regexp.MustCompile(`(?m)^(.+):(\d+)\.\d+,\d+\.\d+ \d+ [1-9]\d*$`)

// entered runs benchmarks or tests of a package, and returns the changed functions that they enter.
func (p *profiler) entered(ctx context.Context, pkg string, r gotree.Run) (map[*change.Function]bool, error) {
	file := filepath.Join(p.head.Scratch, "coverage.out")
	defer os.Remove(file)
	r.Flags = []string{"-test.coverprofile=" + file}
	r.Env = []string{"MSGPATH_TRACE=off"}
	if _, err := p.head.run(ctx, p.programOf(pkg), r); err != nil {
		return nil, err
	}
	profile, err := os.ReadFile(file)
	if err != nil {
		return nil, &failure{kind: didNotRun}
	}
	entered := make(map[*change.Function]bool)
	for _, block := range coveredBlock.FindAllStringSubmatch(string(profile), -1) {
		number, _ := strconv.Atoi(block[2]) // digits
		if line, found := p.lines[change.Position{Path: block[1], Number: number}]; found {
			entered[line.Function] = true
		}
	}
	return entered, nil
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
