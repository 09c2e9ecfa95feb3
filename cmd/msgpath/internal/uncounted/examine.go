package uncounted

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// Options says what to examine. The zero value is all of the module in the
// working directory.
type Options struct {
	Dir      string            // where the go command runs; default: the working directory
	Patterns []string          // packages to report on; default ./...
	Tags     []string          // build tags in addition to msgpathcounters
	Overlay  map[string][]byte // replacement contents of files, by absolute name
}

// Examine looks for events (decodes, encodes, hashes and copies of messages) that nothing counts. It reports on the
// packages that o.Patterns name, but loads the whole module of o.Dir, because an event may be counted in a caller
// anywhere in the module. It fails if a package cannot be read or is not valid Go. If ctx ends, the error wraps
// ctx.Err().
func Examine(ctx context.Context, o Options) (Report, error) {
	patterns := o.Patterns
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	matched, err := o.load(ctx, packages.NeedName|packages.NeedFiles|packages.NeedModule, patterns)
	if err != nil {
		return Report{}, err
	}
	wanted := make(map[string]bool)
	var root string
	for _, p := range matched {
		wanted[p.PkgPath] = true
		if p.Module != nil && p.Module.Main {
			root = p.Module.Dir
		}
	}
	if root != "" {
		patterns = append(slices.Clone(patterns), filepath.Join(root, "..."))
	}
	var summaries []*summary
	if len(matched) > 0 {
		if summaries, err = o.summaries(ctx, patterns, root); err != nil {
			return Report{}, err
		}
	}
	return newReport(summaries, wanted), nil
}

// ExamineOnly is like Examine, but loads only the packages that match patterns, in the module whose root is dir. It
// neither reads nor compiles their importers, so it also reports an event that is counted only in an importer.
func ExamineOnly(ctx context.Context, dir string, patterns []string) (Report, error) {
	root, err := filepath.Abs(dir)
	if err != nil {
		return Report{}, err
	}
	summaries, err := Options{Dir: root}.summaries(ctx, patterns, root)
	if err != nil {
		return Report{}, err
	}
	return reportOnAll(summaries), nil
}

// reportOnAll returns a report on all packages in summaries.
func reportOnAll(summaries []*summary) Report {
	all := make(map[string]bool)
	for _, s := range summaries {
		all[s.pkg.Path()] = true
	}
	return newReport(summaries, all)
}

// summaries loads the packages that match patterns and summarizes each. File names in the result are relative to root.
func (o Options) summaries(ctx context.Context, patterns []string, root string) ([]*summary, error) {
	pkgs, err := o.load(ctx, packages.LoadSyntax|packages.NeedModule, patterns)
	if err != nil {
		return nil, err
	}
	var all []*summary
	for _, p := range pkgs {
		all = append(all, summarize(p, root))
	}
	return all, nil
}

// maxShownErrors is how many package errors load returns in full.
const maxShownErrors = 10

// load loads packages with the build tag msgpathcounters. Its error includes the errors of the packages.
func (o Options) load(ctx context.Context, mode packages.LoadMode, patterns []string) ([]*packages.Package, error) {
	tags := strings.Join(append([]string{"msgpathcounters"}, o.Tags...), ",")
	pkgs, err := packages.Load(&packages.Config{
		Context: ctx, Mode: mode, Dir: o.Dir, BuildFlags: []string{"-tags=" + tags}, Overlay: o.Overlay,
	}, patterns...)
	if ctx.Err() != nil { // packages.Load does not always report that ctx has ended
		err = ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("uncounted: load packages: %w", err)
	}
	var errs []error
	hasPosition := func(e packages.Error) bool { return e.Pos != "" && e.Pos != "-" }
	for _, p := range pkgs {
		// An error without a position is the compiler's output for the package, and repeats the errors that have one.
		anyHasPosition := slices.ContainsFunc(p.Errors, hasPosition)
		for _, e := range p.Errors {
			if !anyHasPosition || hasPosition(e) {
				errs = append(errs, fmt.Errorf("uncounted: load %s: %w", p.PkgPath, e))
			}
		}
	}
	if n := len(errs) - maxShownErrors; n > 0 {
		errs = append(errs[:maxShownErrors], fmt.Errorf("uncounted: load: %d more errors", n))
	}
	return pkgs, errors.Join(errs...)
}
