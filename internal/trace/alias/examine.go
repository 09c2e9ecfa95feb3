package alias

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/abridge"
	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/verdict"
)

// Options of [Change.Examine].
type Options struct {
	Root    string // files below it are named relative to it
	Scratch string // a directory for temporary files

	TestFlags []string // for each test binary, such as -test.short
	Traced    []change.Line
	Skip      string
	TimeLimit time.Duration // for the tests of a package, and again for its benchmarks

	Progress func(format string, args ...any) // says what runs next
	Logf     func(format string, args ...any) // gets the errors of the compiler
}

// An examination is the state of one call of Examine.
type examination struct {
	*Change
	Options
	toolchain toolchain

	before, after verdict.Aliasing
	watched       map[string]bool   // lines, as they are shown
	restored      map[string]string // packages, by the lines of their restored copies
	untested      []string          // packages without tests
	failed        []string          // tests and benchmarks
}

// Examine runs the tests and benchmarks of the changed packages under the check, and those of the base
// as far as a comparison needs them. Both records have an Aliasing and nothing else.
func (c *Change) Examine(ctx context.Context, o Options) (before, after verdict.Record, err error) {
	if o.Scratch, err = os.MkdirTemp(o.Scratch, "alias-"); err != nil {
		return before, after, err
	}
	defer os.RemoveAll(o.Scratch)
	x := &examination{Change: c, Options: o, watched: make(map[string]bool), restored: make(map[string]string)}
	err = x.examineAll(ctx)
	if why, ok := errors.AsType[unsupported](err); ok {
		x.after, err = verdict.Aliasing{Unchecked: string(why)}, nil
	}
	if err != nil {
		return before, after, fmt.Errorf("check aliasing: %w", err)
	}
	return verdict.Record{Aliasing: &x.before}, verdict.Record{Aliasing: &x.after}, nil
}

func (x *examination) examineAll(ctx context.Context) (err error) {
	if len(x.packages) == 0 {
		return unsupported("no Go file of the checked packages has changed")
	}
	if x.toolchain, err = findToolchain(ctx, x.head, x.Scratch); err != nil {
		return err
	}
	for _, pkg := range x.packages {
		if err := x.examine(ctx, pkg); err != nil {
			return err
		}
	}
	if err := x.examineImporters(ctx); err != nil {
		return err
	}
	if x.after.Packages == 0 {
		return unsupported(strings.Join(x.after.Limitations, ", and "))
	}
	x.after.Places = len(x.watched)
	var missed []string
	for line := range x.restored {
		if !x.watched[line] {
			missed = append(missed, line)
		}
	}
	if slices.Sort(missed); len(missed) > 0 {
		x.limit("no bytes were watched at %s, where a copy or an allocation was removed", strings.Join(missed, ", "))
	}
	if len(x.failed) > 0 {
		x.limit("%s failed in this run, which does not fail the check", strings.Join(abridge.List(x.failed, "%d more"), ", "))
	}
	return nil
}

func (x *examination) limit(format string, args ...any) {
	x.after.Limitations = append(x.after.Limitations, fmt.Sprintf(format, args...))
}

// examine runs one package of the working tree.
func (x *examination) examine(ctx context.Context, pkg string) error {
	x.Progress("checking aliasing in the tests of %s", pkg)
	b := &build{toolchain: x.toolchain, tree: x.head, pkg: pkg, Options: x.Options, change: x.Change, restore: true}
	err := b.compile(ctx)
	if errors.Is(err, errBuild) && len(b.restored) > 0 { // what looked like bytes may be a constant, or several values
		x.noteRestored(b)
		b.restore = false
		err = b.compile(ctx)
	}
	switch {
	case errors.Is(err, errBuild):
		x.Logf("%v", err)
		x.limit("the tests of %s do not build", pkg)
		return nil
	case err != nil:
		return err
	case b.binary == "":
		x.limit("%s has no tests", pkg)
		x.untested = append(x.untested, pkg)
		return nil
	}
	defer os.Remove(b.binary)
	r, err := b.run(ctx, x.head.Packages[pkg])
	if err != nil {
		return err
	}
	if !x.count(b, r) {
		return nil
	}
	uses := x.usesOf(b, r)
	if err := x.examineBase(ctx, b, uses, suspectsOf(b, r, x.Root)); err != nil {
		return err
	}
	if err := x.markSporadic(ctx, b, uses); err != nil {
		return err
	}
	x.after.Uses = append(x.after.Uses, uses...)
	return nil
}

func (x *examination) noteRestored(b *build) {
	for _, f := range b.restored {
		x.restored[b.placeOf(stack{f}, x.Root).At] = b.own[f.file].pkg
	}
}

// count adds a run to what was examined, and reports whether it has examined anything.
func (x *examination) count(b *build, r run) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(r.events, func(e event) bool { return e.name == name })
	}
	switch {
	case !has("started"):
		x.limit("the check did not start in the tests of %s", b.pkg)
		return false
	case r.endedEarly:
		x.limit("the run of %s crashed or timed out", b.pkg)
	case r.tests+r.benchmarks == 0:
		x.limit("no test of %s ran", b.pkg)
		return false
	}
	if has("full") {
		x.limit("the run of %s used up the memory for watching", b.pkg)
	}
	x.after.Packages++
	x.after.Tests += r.tests
	x.after.Benchmarks += r.benchmarks
	x.failed = append(x.failed, r.failed...)
	for _, e := range r.events {
		// What a test borrows for itself says nothing about the code.
		if at := b.placeOf(e.made, x.Root).At; e.name == "lent" && !strings.Contains(at, "_test.go:") {
			x.watched[at] = true
		}
	}
	x.noteRestored(b)
	return true
}

func (x *examination) usesOf(b *build, r run) (uses []verdict.AliasUse) {
	for _, e := range r.events {
		if use, ok := b.useOf(e, x.Root); ok && !slices.Contains(uses, use) {
			uses = append(uses, use)
		}
	}
	return uses
}
