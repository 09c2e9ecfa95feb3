package check

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
)

// Bounds of the search for unit tests. They give only advice, so they must not make a check slow.
const (
	maxTests      = 4
	testTimeLimit = 10 * time.Second // of one run, unless GOFLAGS has a shorter -timeout
	searchTime    = 20 * time.Second // after which no further test is tried
)

// A unitTest is a top-level test function.
type unitTest struct{ pkg, function string }

func (t unitTest) runIn(tree *gotree.Tree) gotree.Run {
	return gotree.Run{Tests: gotree.Exactly(t.function), Limit: min(testTimeLimit, tree.Limit)}
}

// findTests returns a few unchanged tests that enter some of the missed functions, each one that those before
// it do not enter. A changed test is another workload, so its counts say nothing about the code.
func (s *session) findTests(ctx context.Context, c *coverage, p *profiler) (found []unitTest, err error) {
	remaining := slices.Clone(c.missed)
	deadline := time.Now().Add(searchTime)
	for _, pkg := range p.reaching(c.missed) {
		for i, test := range likeliestFirst(s.change.UnchangedTests(pkg), c.missed) {
			if len(found) == maxTests || !slices.Contains(p.reaching(remaining), pkg) {
				break
			}
			if time.Now().After(deadline) {
				c.searchCut = true
				return found, nil
			}
			s.log.progress("looking for changed functions in %s", test.function)
			if i == 0 {
				started := time.Now()
				_, err := p.build(ctx, pkg)
				if len(found) == 0 && pkg == c.missed[0].Package.ImportPath { // a cold build must leave time for one package
					deadline = deadline.Add(time.Since(started))
				}
				if c.leavesOut(pkg, err) {
					break
				}
			}
			entered, err := p.entered(ctx, pkg, test.runIn(p.head.Tree))
			if err != nil && !c.leavesOut(test.function, err) {
				return nil, err
			}
			isEntered := func(f *change.Function) bool { return slices.Contains(entered, f) }
			if slices.ContainsFunc(remaining, isEntered) {
				found = append(found, test)
				remaining = slices.DeleteFunc(remaining, isEntered)
			}
		}
	}
	return found, nil
}

// likeliestFirst orders tests by how likely they are to enter the functions.
func likeliestFirst(tests, functions []*change.Function) (ordered []unitTest) {
	slices.SortStableFunc(tests, func(a, b *change.Function) int { return cmp.Compare(distance(a, functions), distance(b, functions)) })
	for _, test := range tests {
		ordered = append(ordered, unitTest{test.Package.ImportPath, test.Name})
	}
	return ordered
}

// distance ranks a test: it names one of the functions, or is in the test file beside one, or neither.
func distance(test *change.Function, functions []*change.Function) int {
	isNamed := func(f *change.Function) bool {
		return strings.Contains(test.Tokens, " "+f.Name[strings.LastIndex(f.Name, ".")+1:]+" ")
	}
	isBeside := func(f *change.Function) bool {
		return filepath.Base(test.File.Name) == strings.TrimSuffix(filepath.Base(f.File.Name), ".go")+"_test.go"
	}
	switch {
	case slices.ContainsFunc(functions, isNamed):
		return 0
	case slices.ContainsFunc(functions, isBeside):
		return 1
	}
	return 2
}
