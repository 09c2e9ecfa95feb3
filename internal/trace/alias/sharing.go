package alias

import (
	"context"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/gotree"
)

// withoutWantedSharing finds the removed copies that the program needs to be without, and drops their uses.
// Code that slices a buffer and then fills it is an example.
//
// The evidence is a test that passes on the base and in the working tree, and that fails if only this copy
// is put back. A copy whose bytes are used after their release is never excused.
func (x *Examination) withoutWantedSharing(ctx context.Context, head *build, base *lazyBase, r run, uses []use) ([]use, error) {
	candidates := slices.DeleteFunc(slices.Clone(x.copies), func(c *removedCopy) bool { return !c.mayBeShared(r, uses) })
	tests := r.tests(gotree.Failed)
	if len(candidates) == 0 || len(tests) == 0 {
		return uses, nil
	}
	tests, err := passingOnBothSides(ctx, head, base, tests)
	if err != nil || len(tests) == 0 {
		return uses, err
	}
	for _, c := range candidates {
		alone, err := head.runTests(ctx, tests, onlyCopy(c.number))
		if err != nil {
			return nil, err
		}
		if broken := alone.tests(gotree.Failed); len(broken) > 0 && c.isLentIn(alone) {
			c.brokenTest = broken[0]
			uses = slices.DeleteFunc(uses, func(u use) bool { return u.copy == c })
			x.failed = slices.DeleteFunc(x.failed, func(name string) bool { return slices.Contains(broken, name) })
		}
	}
	return uses, nil
}

// withoutHarmlessReuse drops the uses after a test has reused its input, unless the test needs the copy: it
// fails without any, and passes with them while it makes that use.
func (x *Examination) withoutHarmlessReuse(ctx context.Context, head *build, r run, uses []use) ([]use, error) {
	var needed []use
	if passed := r.tests(gotree.Passed); len(passed) > 0 && slices.ContainsFunc(uses, func(u use) bool { return u.isByTest }) {
		without, err := head.runTests(ctx, passed, onlyCopy(0))
		if err != nil {
			return nil, err
		}
		for _, test := range without.tests(gotree.Failed) {
			with, err := head.runTests(ctx, []string{test})
			if err != nil {
				return nil, err
			}
			if slices.Contains(with.tests(gotree.Passed), test) {
				needed = append(needed, x.usesOf(head, with)...)
			}
		}
	}
	return slices.DeleteFunc(uses, func(u use) bool { return u.isByTest && !slices.Contains(needed, u) }), nil
}

// onlyCopy returns the variable with which package fence puts back only one copy, or none for 0.
func onlyCopy(number int) string { return fmt.Sprint("MSGPATH_FENCE_COPY=", number) }

// passingOnBothSides returns those of some tests that pass when no copy is put back, and on the base.
func passingOnBothSides(ctx context.Context, head *build, base *lazyBase, tests []string) ([]string, error) {
	r, err := head.runTests(ctx, tests, onlyCopy(0))
	tests = r.tests(gotree.Passed)
	if err != nil || len(tests) == 0 {
		return nil, err
	}
	b, err := base.get(ctx)
	if b == nil {
		return nil, err
	}
	r, err = b.runTests(ctx, tests)
	return r.tests(gotree.Passed), err
}

// mayBeShared reports whether a broken test would change the outcome for a copy. One that only outlives its
// call needs a review either way.
func (c *removedCopy) mayBeShared(r run, uses []use) bool {
	own := slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return u.copy != c })
	isReleased := slices.ContainsFunc(own, func(u use) bool { return evidence.EndingOf(u.AliasUse).IsRelease() })
	return c.isLentIn(r) && !isReleased && (len(own) > 0 || c.later == nil)
}

func (c *removedCopy) isLentIn(r run) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.kind == lent && e.copy == c.number })
}
