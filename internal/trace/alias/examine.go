package alias

import (
	"context"
	"fmt"
	"os"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/sharing"
	"github.com/msgpath/msgpath/verdict"
)

// Options of [Examine].
type Options struct {
	Root    string // files below it are named relative to it
	Scratch string // a directory for temporary files

	Traces sharing.Traces     // where the benchmarks do less work than before
	Hung   []gotree.Benchmark // those that reached the time limit when they were measured
	Skip   string             // if it is set, nothing runs, and this clause says why

	Progress func(format string, args ...any) // says what runs next
	Logf     func(format string, args ...any) // gets the errors of the compiler
}

// An examination is the state of one call of Examine.
type examination struct {
	Options
	change    *change.Change
	toolchain toolchain
	copies    []*removedCopy

	before, after verdict.Aliasing
	uses          []use // of the working tree
	tally
}

// Examine runs the tests and benchmarks of the changed packages under the check, and those of the base
// as far as a comparison needs them.
//
// An error means that the check itself has failed. What the user's tests or platform keep it from
// examining is in the result.
func Examine(ctx context.Context, c *change.Change, o Options) (before, after verdict.Aliasing, err error) {
	x, err := newExamination(ctx, c, o)
	if err != nil {
		return before, after, err
	}
	switch {
	case o.Skip != "":
		x.after.Unchecked = o.Skip
	case len(c.Packages) == 0:
		x.after.Unchecked = "no code of the checked packages has changed"
	default:
		x.after.Unchecked = whyUnsupported(c.Head.Go)
	}
	if x.after.Unchecked == "" {
		if err := x.examineAll(ctx); err != nil {
			return before, after, fmt.Errorf("check aliasing: %w", err)
		}
	}
	x.after.Uses = reportable(x.uses)
	x.after.Copies = x.statesOfCopies()
	return x.before, x.after, nil
}

func newExamination(ctx context.Context, c *change.Change, o Options) (*examination, error) {
	findings, err := sharing.Search(ctx, c, o.Traces)
	x := &examination{Options: o, change: c}
	for i, found := range findings {
		x.copies = append(x.copies, newRemovedCopy(found, i+1, o.Root))
	}
	return x, err
}

func (x *examination) examineAll(ctx context.Context) error {
	scratch, err := os.MkdirTemp(x.Scratch, "alias-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if x.toolchain, err = newToolchain(x.change.Head.Go, scratch); err != nil {
		return fmt.Errorf("%w; %s", err, remedy)
	}
	for _, p := range x.change.Packages {
		if err := x.checkParsed(ctx, p); err != nil {
			return err
		}
		if err := x.examine(ctx, p.ImportPath); err != nil {
			return err
		}
	}
	if err := x.examineImporters(ctx); err != nil {
		return err
	}
	x.sumUp()
	return nil
}

// checkParsed returns an error if a file of a changed package is valid Go and could not be parsed, so that
// a removed copy may have been overlooked.
func (x *examination) checkParsed(ctx context.Context, p *change.Package) error {
	for t, code := range map[*gotree.Tree]*change.Code{x.change.Base: p.Before, x.change.Head: p.After} {
		if code.Unparsed != nil && t.Compiles(ctx, p.ImportPath) {
			return fmt.Errorf("cannot parse a file of %s; %s: %w", t.Name, remedy, code.Unparsed)
		}
	}
	return ctx.Err()
}

// examine runs one package of the working tree, and what else its results call for.
func (x *examination) examine(ctx context.Context, pkg string) error {
	if len(x.change.Head.Packages[pkg].TestFiles()) == 0 {
		x.limit("%s has no tests", pkg)
		x.untested = append(x.untested, pkg)
		return nil
	}
	x.Progress("checking aliasing in the tests of %s", pkg)
	head, err := x.build(ctx, x.change.Head, pkg, x.copies)
	if isBuildError(err) {
		x.Logf("%v", err)
		x.limit("the tests of %s do not build", pkg)
		return nil
	} else if err != nil {
		return err
	}
	defer head.Remove()
	r, err := head.runAll(ctx)
	if err != nil {
		return err
	}
	if err := x.count(pkg, r); err != nil {
		return err
	}
	x.noteCopies(head, r)

	base := &lazyBase{examination: x, pkg: pkg}
	defer base.remove()
	uses, err := x.withoutHarmlessReuse(ctx, head, r, x.usesOf(head, r))
	if err != nil {
		return err
	}
	uses, err = x.withoutWantedSharing(ctx, head, base, r, uses)
	if err != nil {
		return err
	}
	if err := x.findOldUses(ctx, base, r, uses); err != nil {
		return err
	}
	if err := x.markSporadic(ctx, head, uses); err != nil {
		return err
	}
	x.uses = append(x.uses, uses...)
	return x.compareHeaps(ctx, head, base, r)
}
