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

	"github.com/msgpath/msgpath/internal/command"
)

// Options say which working tree to open.
type Options struct {
	Dir      string   // where the go command runs
	Patterns []string // of packages, as the go command takes them; nil: [Everything]
	Bench    Pattern  // the zero value selects all benchmarks
}

// Everything is the default pattern of packages.
const Everything = "./..."

// A Tree is one side of a comparison. It does not change once it is returned.
type Tree struct {
	Options
	Overlay // what differs from the files on disk

	Name    string        // for messages, such as "the base"
	Go      Env           // of the working tree
	Limit   time.Duration // of one process of a test binary
	Scratch string        // a temporary directory that all sides share

	Modules  []string            // directories of the main module, or of all in the workspace
	Packages map[string]*Package // by import path: the checked ones, and all that they or their tests import
	Checked  []*Package          // those that Patterns name, ordered by import path
	Broken   error               // why the go command cannot list a base's packages; it then has none

	env  []string // added for the go command
	work string   // the go.work of this side, or ""

	// moduleFiles make the go command use a vendor directory that it would refuse. They are no part of the
	// change, so only the go command sees them.
	moduleFiles Overlay
}

// Open lists the packages of a working tree. The caller must close it.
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
	if t.Limit, err = t.Go.limit(); err != nil {
		return nil, err
	}
	if t.Overlay, err = readUserOverlay(t.Go, t.Dir); err != nil {
		return nil, err
	}
	temporary, err := RealPath(cmp.Or(t.Go["GOTMPDIR"], os.TempDir())) // where go test would run its binaries
	if err != nil {
		return nil, err
	}
	if t.Scratch, err = os.MkdirTemp(temporary, "msgpath-check-"); err != nil {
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
		// The go command names files after $PWD, even with -C, and ignores an overlay that spells them differently.
		"PWD=" + t.Dir,
		"GOFLAGS=" + cmp.Or(t.Go["GOFLAGS"], " "), // if it were empty, that of go env -w would apply
	}
	if err := t.useWorkspace(t.Go["GOWORK"]); err != nil {
		return err
	}
	if err := t.list(ctx); err != nil {
		return err
	}
	return t.unmatchedPatterns()
}

// Close removes the temporary files of a working tree, and of all trees that were derived from it.
func (t *Tree) Close() { _ = os.RemoveAll(t.Scratch) }

// Env returns the variables that the go command needs in addition to see the tree's modules.
func (t *Tree) Env() []string { return slices.Clone(t.env) }

// clone returns a tree whose overlay, environment and map of packages can be changed.
func (t *Tree) clone() *Tree {
	c := *t
	c.Overlay = maps.Clone(t.Overlay)
	c.Packages = maps.Clone(t.Packages)
	c.env = slices.Clone(t.env)
	return &c
}

// Edited returns the tree with other texts for some files, by their absolute names. The text nil removes
// a file. The graph of packages stays as it is.
func (t *Tree) Edited(texts map[string][]byte) (*Tree, error) {
	saved, err := t.save(texts)
	if err != nil {
		return nil, err
	}
	edited := t.clone()
	maps.Copy(edited.Overlay, saved)
	return edited, nil
}

// save writes texts into temporary files, and returns the overlay that puts them in place.
func (t *Tree) save(texts map[string][]byte) (Overlay, error) {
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

// WithTests returns the tree with the test files that another has in a package, and with what they embed.
// Only the other tree needs to have that package.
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
	p.tests = theirs.tests
	mixed.Packages[pkg] = &p
	// The new tests may import packages that no test of this side needed.
	for _, dep := range other.Deps(pkg) {
		if mixed.Packages[dep.ImportPath] == nil && slices.ContainsFunc(dep.Inputs(), mixed.Has) {
			mixed.Packages[dep.ImportPath] = dep
		}
	}
	return mixed
}

// goArgs returns the arguments of go for a command that sees the tree. verb is one or two words.
func (t *Tree) goArgs(verb []string, args ...string) ([]string, error) {
	if len(t.Overlay) == 0 {
		return slices.Concat(verb, args), nil
	}
	all := maps.Clone(t.Overlay)
	maps.Copy(all, t.moduleFiles)
	overlay, err := all.flag(t.Scratch)
	return slices.Concat(verb, []string{overlay}, args), err
}

// output runs a go command that sees the tree, and returns its standard output.
func (t *Tree) output(ctx context.Context, verb []string, args ...string) ([]byte, error) {
	args, err := t.goArgs(verb, args...)
	if err != nil {
		return nil, err
	}
	return command.Output(ctx, t.Dir, t.env, append([]string{"go"}, args...)...)
}
