package alias

import (
	"context"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/gotree"
)

// withoutWantedSharing finds the removed copies that must stay removed, because the program needs to share the bytes,
// and returns uses without their uses. Code that slices a buffer and then fills it is an example.
//
// The evidence is a test that passes on the base and in the working tree, and that fails if only this copy
// is put back. A copy whose bytes are used after their release is never excused.
func (x *Examination) withoutWantedSharing(ctx context.Context, head *build, base *lazyBase, r run, uses []use) ([]use, error) {
	candidates := slices.DeleteFunc(slices.Clone(x.copies), func(c *removedCopy) bool { return !c.mayBeShared(r, uses) })
	tests := r.testsWith(gotree.Failed)
	if len(candidates) == 0 || len(tests) == 0 {
		return uses, nil
	}
	tests, err := passingOnBothSides(ctx, head, base, tests)
	if err != nil || len(tests) == 0 {
		return uses, err
	}
	for _, c := range candidates {
		alone, err := head.runTests(ctx, tests, onlyCopyEnv(c.number))
		if err != nil {
			return nil, err
		}
		if broken := alone.testsWith(gotree.Failed); len(broken) > 0 && c.isLentIn(alone) {
			c.brokenTest = broken[0]
			uses = slices.DeleteFunc(uses, func(u use) bool { return u.copy == c })
			x.failedCases = slices.DeleteFunc(x.failedCases, func(name string) bool { return slices.Contains(broken, name) })
		}
	}
	return uses, nil
}

// withoutHarmlessReuse returns uses without those that follow a test's reuse of its own input. It keeps such a use if
// the test needs the copy: the test fails with no copy put back, and passes with the copies while it makes that use.
func (x *Examination) withoutHarmlessReuse(ctx context.Context, head *build, r run, uses []use) ([]use, error) {
	var needed []use
	if passed := r.testsWith(gotree.Passed); len(passed) > 0 && slices.ContainsFunc(uses, func(u use) bool { return u.isReleasedByTest }) {
		without, err := head.runTests(ctx, passed, onlyCopyEnv(0))
		if err != nil {
			return nil, err
		}
		for _, test := range without.testsWith(gotree.Failed) {
			with, err := head.runTests(ctx, []string{test})
			if err != nil {
				return nil, err
			}
			if slices.Contains(with.testsWith(gotree.Passed), test) {
				needed = append(needed, x.usesOf(head, with)...)
			}
		}
	}
	return slices.DeleteFunc(uses, func(u use) bool { return u.isReleasedByTest && !slices.Contains(needed, u) }), nil
}

// onlyCopyEnv returns the environment variable with which package fence puts back only the copy with the given
// number, or none for 0.
func onlyCopyEnv(number int) string { return fmt.Sprint("MSGPATH_FENCE_COPY=", number) }

// passingOnBothSides returns the elements of tests that pass both in head with no copy put back, and on the base.
func passingOnBothSides(ctx context.Context, head *build, base *lazyBase, tests []string) ([]string, error) {
	r, err := head.runTests(ctx, tests, onlyCopyEnv(0))
	tests = r.testsWith(gotree.Passed)
	if err != nil || len(tests) == 0 {
		return nil, err
	}
	b, err := base.get(ctx)
	if b == nil {
		return nil, err
	}
	r, err = b.runTests(ctx, tests)
	return r.testsWith(gotree.Passed), err
}

// mayBeShared reports whether a test that fails with c put back would change the outcome for c. A copy that only
// outlives its call needs a review either way.
func (c *removedCopy) mayBeShared(r run, uses []use) bool {
	own := slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return u.copy != c })
	isReleased := slices.ContainsFunc(own, func(u use) bool { return evidence.EndingOf(u.AliasUse).IsRelease() })
	return c.isLentIn(r) && !isReleased && (len(own) > 0 || c.laterUse == nil)
}

func (c *removedCopy) isLentIn(r run) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.kind == eventLent && e.copyNumber == c.number })
}
