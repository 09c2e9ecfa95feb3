package alias

import (
	"context"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// withoutNeededSharing finds the copies that the change has removed because the program needs to share the bytes, as
// when code slices a buffer and fills it afterwards. It returns uses without the uses of those copies' bytes.
//
// The sharing counts as needed if a test passes both before and after the change, but fails when the check puts back
// (makes again) only this one copy. It never counts as needed if the bytes are used after a release, such as a Put
// into a pool.
func (x *Examination) withoutNeededSharing(ctx context.Context, head *build, base *lazyBase, r run, uses []use) ([]use, error) {
	candidates := slices.DeleteFunc(slices.Clone(x.copies),
		func(c *removedCopy) bool { return !c.needsSharingCheck(r, uses) })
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
		if broken := alone.testsWith(gotree.Failed); len(broken) > 0 && c.wasPutBackIn(alone) {
			c.brokenTest = broken[0]
			uses = slices.DeleteFunc(uses, func(u use) bool { return u.copy == c })
			x.failedCases = slices.DeleteFunc(x.failedCases, func(name string) bool { return slices.Contains(broken, name) })
		}
	}
	return uses, nil
}

// withoutHarmlessReuse returns uses without those that a test has caused by reusing a slice that it passed to the code
// under test. It keeps such a use if the test relies on the removed copy: the test fails with no copy put back, and
// with the copies put back it passes and shows that use.
func (x *Examination) withoutHarmlessReuse(ctx context.Context, head *build, r run, uses []use) ([]use, error) {
	var needed []use
	if passed := r.testsWith(gotree.Passed); len(passed) > 0 && slices.ContainsFunc(uses, func(u use) bool { return u.isReleasedByTest }) {
		withoutCopies, err := head.runTests(ctx, passed, onlyCopyEnv(0))
		if err != nil {
			return nil, err
		}
		for _, test := range withoutCopies.testsWith(gotree.Failed) {
			withCopies, err := head.runTests(ctx, []string{test})
			if err != nil {
				return nil, err
			}
			if slices.Contains(withCopies.testsWith(gotree.Passed), test) {
				needed = append(needed, x.usesOf(head, withCopies)...)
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

// needsSharingCheck reports whether withoutNeededSharing should run the tests with only c put back. That is pointless
// if r did not put c back, or if c's bytes were used after a release. It is also pointless if the bytes have no invalid
// use but outlive their call, because c then needs a review whatever the tests do.
func (c *removedCopy) needsSharingCheck(r run, uses []use) bool {
	own := slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return u.copy != c })
	isReleased := slices.ContainsFunc(own, func(u use) bool { return evidence.EndingOf(u.AliasUse).IsRelease() })
	return c.wasPutBackIn(r) && !isReleased && (len(own) > 0 || c.laterUse == nil)
}

func (c *removedCopy) wasPutBackIn(r run) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.kind == eventLent && e.copyNumber == c.number })
}
