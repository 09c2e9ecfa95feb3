package gotree

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/msgpath/msgpath/internal/process/command"
)

// Options say which working tree to open.
type Options struct {
	Dir      string   // where the go command runs
	Patterns []string // package patterns, as the go command takes them; nil means [Everything]
	Bench    Pattern  // the zero value selects all benchmarks
}

// Everything is the default package pattern.
const Everything = "./..."

// A Tree is one "side" of a comparison, such as the working tree or its base (the working tree without its change).
// A Tree does not change once it is returned.
type Tree struct {
	Options
	Overlay // what differs from the files on disk

	Name    string        // for messages, such as "the base"
	Go      Env           // the working tree's go env
	Limit   time.Duration // the timeout for one process of a test binary
	Scratch string        // a temporary directory that all sides share

	Modules  []string            // the directory of the main module, or those of all modules in the workspace
	Packages map[string]*Package // by import path: those in Checked, and all that they or their tests import
	Checked  []*Package          // the packages that Patterns name, ordered by import path
	Broken   error               // set only in a base whose packages go list cannot load; Packages is then empty

	env      []string // added to the environment of the go command
	workFile string   // the go.work of this side, or ""

	// vendorOverlay holds generated go.mod and go.work files that make the go command use the base's vendor directory:
	// see listWithChangedVendorList. They are not part of the change, so they are kept out of Overlay.
	vendorOverlay Overlay
}

// Open lists the packages of a working tree. The caller must close the tree.
func Open(ctx context.Context, o Options) (t *Tree, err error) {
	t = &Tree{Options: o, Name: "the working tree"}
	if t.Dir, err = RealPath(o.Dir); err != nil {
		return nil, err
	}
	if len(t.Patterns) == 0 {
		t.Patterns = []string{Everything}
	}
	if t.Go, err = readEnv(ctx, t.Dir); err != nil {
		return nil, err
	}
	if t.Limit, err = t.Go.timeout(); err != nil {
		return nil, err
	}
	if t.Overlay, err = readUserOverlay(t.Go, t.Dir); err != nil {
		return nil, err
	}
	tempDir, err := RealPath(cmp.Or(t.Go["GOTMPDIR"], os.TempDir())) // where go test would run its binaries
	if err != nil {
		return nil, err
	}
	if t.Scratch, err = os.MkdirTemp(tempDir, "msgpath-check-"); err != nil {
		return nil, err
	}
	if err := t.load(ctx); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

func (t *Tree) load(ctx context.Context) error {
	t.env = []string{
		// The go command derives absolute file names from $PWD, even with -C. If $PWD spelled t.Dir differently, for
		// example through a symbolic link, the go command would ignore the overlay's entries.
		"PWD=" + t.Dir,
		"GOFLAGS=" + cmp.Or(t.Go["GOFLAGS"], " "), // if GOFLAGS were empty, the value from go env -w would apply
	}
	if err := t.useWorkspace(t.Go["GOWORK"]); err != nil {
		return err
	}
	if err := t.listPackages(ctx); err != nil {
		return err
	}
	return t.checkPatternsMatch()
}

// Close removes the temporary files of a working tree, and of all trees that were derived from it.
func (t *Tree) Close() { _ = os.RemoveAll(t.Scratch) }

// Env returns the additional environment variables that the go command needs to see the tree's modules.
func (t *Tree) Env() []string { return slices.Clone(t.env) }

// clone returns a tree whose overlay, environment and map of packages can be changed.
func (t *Tree) clone() *Tree {
	c := *t
	c.Overlay = maps.Clone(t.Overlay)
	c.Packages = maps.Clone(t.Packages)
	c.env = slices.Clone(t.env)
	return &c
}

// Edited returns a copy of t in which some files have new contents. texts maps absolute file names to the contents,
// and nil removes a file. Edited does not list the packages again, so Packages does not reflect the edits.
func (t *Tree) Edited(texts map[string][]byte) (*Tree, error) {
	saved, err := t.saveOverlay(texts)
	if err != nil {
		return nil, err
	}
	edited := t.clone()
	maps.Copy(edited.Overlay, saved)
	return edited, nil
}

// saveOverlay writes texts into temporary files, and returns the overlay that puts them in place.
func (t *Tree) saveOverlay(texts map[string][]byte) (Overlay, error) {
	dir, err := os.MkdirTemp(t.Scratch, "edited-")
	if err != nil {
		return nil, err
	}
	saved := make(Overlay)
	for i, name := range slices.Sorted(maps.Keys(texts)) {
		if texts[name] == nil {
			saved[name] = ""
			continue
		}
		saved[name] = filepath.Join(dir, strconv.Itoa(i)+"_"+filepath.Base(name))
		if err := os.WriteFile(saved[name], texts[name], 0o600); err != nil {
			return nil, err
		}
	}
	return saved, nil
}

// WithTests returns a copy of t in which the test files of pkg, and the files that they embed, come from the other
// tree. The other tree must have pkg, but t need not.
func (t *Tree) WithTests(other *Tree, pkg string) *Tree {
	mixed := t.clone()
	ours, theirs := t.Packages[pkg], other.Packages[pkg]
	if ours == nil || ours.Dir == "" {
		ours = &Package{ImportPath: pkg, Name: theirs.Name, Dir: theirs.Dir, Module: theirs.Module}
	}
	for _, name := range ours.TestFiles() {
		mixed.Overlay[name] = ""
	}
	for _, name := range theirs.TestInputs() {
		if slices.Contains(ours.Inputs(), name) {
			continue // the package's own code embeds it too
		}
		if replacement, replaced := other.Overlay[name]; replaced {
			mixed.Overlay[name] = replacement
		} else {
			delete(mixed.Overlay, name)
		}
	}
	p := *ours
	p.testFields = theirs.testFields
	mixed.Packages[pkg] = &p
	// The other tree's tests may import packages that t has not listed, because none of its own tests need them.
	for _, dep := range other.Deps(pkg) {
		if mixed.Packages[dep.ImportPath] == nil && slices.ContainsFunc(dep.Inputs(), mixed.Has) {
			mixed.Packages[dep.ImportPath] = dep
		}
	}
	return mixed
}

// goArgs returns the arguments for a go command that uses the tree's overlay. subcommand has one or two words, such
// as "list" or "mod", "download".
func (t *Tree) goArgs(subcommand []string, args ...string) ([]string, error) {
	if len(t.Overlay) == 0 {
		return slices.Concat(subcommand, args), nil
	}
	all := maps.Clone(t.Overlay)
	maps.Copy(all, t.vendorOverlay)
	overlay, err := all.saveAsFlag(t.Scratch)
	return slices.Concat(subcommand, []string{overlay}, args), err
}

// goOutput runs a go command with the tree's overlay and environment, and returns its standard output.
func (t *Tree) goOutput(ctx context.Context, subcommand []string, args ...string) ([]byte, error) {
	args, err := t.goArgs(subcommand, args...)
	if err != nil {
		return nil, err
	}
	return command.Output(ctx, t.Dir, t.env, append([]string{"go"}, args...)...)
}
