package alias

import (
	"context"
	"errors"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
)

// runsPerSide is how many runs must show a use in the working tree, and not in the base, for it to be new.
// Whether an old fault shows can depend on scheduling.
const runsPerSide = 3

// A lazyBase is the base's test binary of a package, which most changes never need.
type lazyBase struct {
	*examination
	pkg string

	isTried bool
	built   *build
}

// get builds the base's package with the working tree's tests, because a new test may show an old fault.
// Failing that, it takes the base's own. It returns nil if neither compiles.
func (l *lazyBase) get(ctx context.Context) (*build, error) {
	if l.isTried {
		return l.built, nil
	}
	l.isTried = true
	base := l.change.Base
	if base.Packages[l.pkg] == nil {
		l.before.Partial = true
		return nil, nil
	}
	l.Progress("checking aliasing in the base's %s", l.pkg)
	for _, t := range []*gotree.Tree{base.WithTests(l.change.Head, l.pkg), base} {
		b, err := l.build(ctx, t, l.pkg, nil)
		if !isBuildError(err) && !errors.Is(err, gotree.ErrNoTests) {
			l.built = b
			return b, err
		}
		l.before.Partial = true
	}
	return nil, nil
}

func (l *lazyBase) remove() {
	if l.built != nil {
		l.built.Remove()
	}
}

// isSettled reports whether a use needs no comparison with the base: either the base had a copy of
// its bytes, or it has shown the same use.
func (x *examination) isSettled(u use) bool {
	certain, doubtful := evidence.NewUses(x.before, verdict.Aliasing{Uses: []verdict.AliasUse{u.AliasUse}})
	return u.copy != nil || len(certain)+len(doubtful) == 0
}

// findOldUses runs the base until it has shown each use that may be old, or often enough. head is the run
// that showed them.
func (x *examination) findOldUses(ctx context.Context, base *lazyBase, head run, uses []use) error {
	for range runsPerSide {
		if !slices.ContainsFunc(uses, func(u use) bool { return !x.isSettled(u) }) {
			break
		}
		b, err := base.get(ctx)
		if b == nil {
			return err
		}
		r, err := b.runAll(ctx)
		if err != nil {
			return err
		}
		for _, u := range x.usesOf(b, r) {
			x.before.Uses = append(x.before.Uses, u.AliasUse)
		}
		if r.endedEarly && !r.getsAsFarAs(head) {
			x.before.Partial = true
			break
		}
	}
	return nil
}

// markSporadic repeats the run of the working tree, and marks the uses that seem new but do not recur.
func (x *examination) markSporadic(ctx context.Context, head *build, uses []use) error {
	needsRepeat := func(u use) bool {
		certain, _ := evidence.NewUses(x.before, verdict.Aliasing{Uses: []verdict.AliasUse{u.AliasUse}})
		return u.copy == nil && len(certain) > 0
	}
	for i := 1; i < runsPerSide && slices.ContainsFunc(uses, needsRepeat); i++ {
		r, err := head.runAll(ctx)
		if err != nil {
			return err
		}
		again := x.usesOf(head, r)
		for j, u := range uses {
			isSameLoan := func(other use) bool { return other.Lent == u.Lent && other.After == u.After }
			if needsRepeat(u) && !slices.ContainsFunc(again, isSameLoan) {
				uses[j].Sporadic = true
			}
		}
	}
	return nil
}
