package alias

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// runsPerSide is how many runs must show a use in the working tree, and not in the base, for it to be new.
// Whether an old fault shows can depend on scheduling.
const runsPerSide = 3

// examineBase measures in the base what the run of a package leaves to compare.
func (x *examination) examineBase(ctx context.Context, head *build, uses []verdict.AliasUse, suspects []verdict.AliasHeap) error {
	mayBeOld := func() bool {
		certain, doubtful := evidence.NewUses(x.before, verdict.Aliasing{Uses: uses})
		return slices.ContainsFunc(append(certain, doubtful...), func(use verdict.AliasUse) bool { return use.Kind != evidence.Uncopied })
	}
	if !mayBeOld() && len(suspects) == 0 {
		return nil
	}
	x.Progress("checking aliasing in the base's %s", head.pkg)
	base, dir, err := x.buildBase(ctx, head.pkg)
	if err != nil || base == nil {
		return err
	}
	defer os.Remove(base.binary)
	for i := 0; i < runsPerSide && mayBeOld(); i++ {
		r, err := base.run(ctx, dir)
		if err != nil {
			return err
		}
		x.before.Uses = append(x.before.Uses, x.usesOf(base, r)...)
		if r.endedEarly {
			x.before.Partial = true
			break
		}
	}
	for _, suspect := range suspects {
		was, err := base.liveHeap(ctx, dir, suspect)
		if err != nil {
			return err
		}
		is, err := head.liveHeap(ctx, x.head.Packages[head.pkg], suspect)
		if err != nil {
			return err
		}
		x.before.Heaps, x.after.Heaps = append(x.before.Heaps, was...), append(x.after.Heaps, is...)
	}
	return nil
}

// markSporadic repeats the run of the working tree, and marks the uses that seem new but do not recur.
// A restored copy needs no repeat, because the base cannot have its uses.
func (x *examination) markSporadic(ctx context.Context, head *build, uses []verdict.AliasUse) error {
	needsRepeat := func(use verdict.AliasUse) bool {
		certain, _ := evidence.NewUses(x.before, verdict.Aliasing{Uses: []verdict.AliasUse{use}})
		return len(certain) > 0 && use.Kind != evidence.Uncopied && use.After != "shared"
	}
	for i := 1; i < runsPerSide && slices.ContainsFunc(uses, needsRepeat); i++ {
		r, err := head.run(ctx, x.head.Packages[head.pkg])
		if err != nil {
			return err
		}
		again := x.usesOf(head, r)
		for j, use := range uses {
			isSameLoan := func(other verdict.AliasUse) bool { return other.Lent == use.Lent && other.After == use.After }
			if needsRepeat(use) && !slices.ContainsFunc(again, isSameLoan) {
				uses[j].Sporadic = true
			}
		}
	}
	return nil
}

// buildBase builds the base's package with the working tree's tests, because a new test may show an
// old fault. Failing that, it takes the base's own. It returns the directory in which the tests
// find their data, and no build if neither compiles.
func (x *examination) buildBase(ctx context.Context, pkg string) (b *build, dir string, err error) {
	baseDir, headDir := x.base.Packages[pkg], x.head.Packages[pkg]
	if baseDir == "" {
		x.before.Partial = true
		return nil, "", nil
	}
	b = &build{toolchain: x.toolchain, tree: x.base, pkg: pkg, Options: x.Options}
	current, err := readGoFiles(headDir, isTestFile)
	if err != nil {
		return nil, "", err
	}
	if b.tests, err = replaceTests(baseDir, current); err != nil {
		return nil, "", err
	}
	if err = b.compile(ctx); !errors.Is(err, errBuild) {
		return b, headDir, err
	}
	x.before.Partial = true
	if b.tests, err = replaceTests(baseDir, x.oldTests[pkg]); err != nil {
		return nil, "", err
	}
	err = b.compile(ctx)
	if errors.Is(err, errBuild) || err == nil && b.binary == "" {
		return nil, "", nil
	}
	return b, baseDir, err
}

// replaceTests returns an overlay in which a directory has only the given test files.
func replaceTests(dir string, tests map[string][]byte) (overlay, error) {
	old, err := readGoFiles(dir, isTestFile)
	if err != nil {
		return nil, err
	}
	files := make(overlay)
	for name := range old {
		files[filepath.Join(dir, name)] = nil
	}
	for name, text := range tests {
		files[filepath.Join(dir, name)] = text
	}
	return files, nil
}
