package check

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// Bounds of the search for unit tests. They give only advice, so they must not make a check slow.
const (
	mostTests     = 4
	testTimeLimit = 10 * time.Second // of one run, unless GOFLAGS has a shorter -timeout
	searchTime    = 20 * time.Second // after which no further test is tried
)

// A unitTest is a top-level test function.
type unitTest struct{ pkg, function string }

func (t unitTest) run() workload {
	return workload{what: "the test", flags: []string{"-test.run=" + exactly(t.function)}, limit: testTimeLimit}
}

// findTests returns a few unchanged tests that enter some of the functions, each one that those before
// it do not enter. A changed test is another workload, so its counts say nothing about the code.
func (c *check) findTests(ctx context.Context, base *base, cover *coverage, functions []function) (found []unitTest, err error) {
	remaining := slices.Clone(functions)
	deadline := time.Now().Add(searchTime)
	for _, pkg := range cover.reaching(functions) {
		for i, test := range unchangedTests(base.packages[pkg], c.head.packages[pkg], functions) {
			if len(found) == mostTests || !slices.Contains(cover.reaching(remaining), pkg) {
				break
			}
			if time.Now().After(deadline) {
				c.note("the search for tests of those functions ended after %s", searchTime)
				return found, nil
			}
			c.progress("looking for changed functions in %s", test.function)
			if i == 0 {
				started := time.Now()
				_, err := c.head.build(ctx, cover.programOf(pkg))
				if len(found) == 0 && pkg == functions[0].pkg.ImportPath { // a cold build must leave time for one package
					deadline = deadline.Add(time.Since(started))
				}
				if c.isSkipped("the tests of "+pkg, err) {
					break
				}
			}
			entered, err := cover.entered(ctx, pkg, test.run(), remaining)
			if err != nil && !c.isSkipped(test.function, err) {
				return nil, err
			}
			if len(entered) > 0 {
				found = append(found, test)
				remaining = slices.DeleteFunc(remaining, func(f function) bool { return slices.Contains(entered, f) })
			}
		}
	}
	return found, nil
}

// isSkipped reports whether an error is the failure of a test, and then notes it.
func (c *check) isSkipped(name string, err error) bool {
	failed, ok := errors.AsType[*failure](err)
	if ok {
		c.noteAbout("left out, because "+failed.why, name)
	}
	return ok
}

// unchangedTests returns the tests that a package has with the same code on both sides. Those that are
// likeliest to enter the functions come first.
func unchangedTests(before, after *goPackage, functions []function) (tests []unitTest) {
	all := after.functionsIn(testFiles)
	changed := make(map[string]bool)
	for _, f := range without(all, before.functionsIn(testFiles)) {
		changed[f.name] = true
	}
	all = slices.DeleteFunc(all, func(f function) bool {
		return !hasTestPrefix(f.name, "Test") || f.name == "TestMain" || strings.Contains(f.name, ".") || changed[f.name]
	})
	slices.SortStableFunc(all, func(a, b function) int { return cmp.Compare(distance(a, functions), distance(b, functions)) })
	for _, f := range all {
		tests = append(tests, unitTest{after.ImportPath, f.name})
	}
	return tests
}

// distance ranks a test: it names one of the functions, or is in the test file beside one, or neither.
func distance(test function, functions []function) int {
	isNamed := func(f function) bool {
		return strings.Contains(test.tokens, " "+f.name[strings.LastIndex(f.name, ".")+1:]+" ")
	}
	isBeside := func(f function) bool { return test.file == strings.TrimSuffix(f.file, ".go")+"_test.go" }
	switch {
	case slices.ContainsFunc(functions, isNamed):
		return 0
	case slices.ContainsFunc(functions, isBeside):
		return 1
	}
	return 2
}
