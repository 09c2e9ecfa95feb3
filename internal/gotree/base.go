package gotree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"go/version"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/msgpath/msgpath/internal/command"
)

// ErrNoModule is the error of [Tree.Base] if the change has added the main module.
var ErrNoModule = errors.New("the base does not have this module")

// Base returns the working tree without its change. undo has the base's version of each file that may
// differ, by names without symbolic links.
//
// A base whose module files keep the go command from listing it is no error, but has [Tree.Broken] set, because
// the change may be its repair. One whose dependencies cannot be downloaded is an error: it may well be sound.
func (t *Tree) Base(ctx context.Context, undo Overlay) (*Tree, error) {
	base := t.clone()
	base.Name = "the base"
	base.Overlay = t.throughLinks(undo)
	// CI often keeps these in the checkout without ignoring them.
	for _, dir := range []string{t.Go["GOMODCACHE"], t.Go["GOCACHE"], t.Scratch} {
		if dir, err := RealPath(dir); err == nil {
			base.keep(dir)
		}
	}
	for name, replacement := range t.Overlay { // the user's
		if replacement != "" {
			replacement = undo.Actual(replacement)
		}
		base.Overlay[name] = replacement
	}
	if mod := t.Go["GOMOD"]; mod != "" && !base.Has(mod) {
		return nil, ErrNoModule
	}
	base.keepUncommittedModules()

	base.Broken = base.loadBase(ctx, t)
	if base.Broken != nil {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(base.Overlay)), IsModuleFile) { // then only the overlay can be at fault
			return nil, fmt.Errorf("list the packages of the base: %w", base.Broken)
		}
		base.Packages, base.Checked = make(map[string]*Package), nil
	}
	isVendored := base.moduleFiles != nil
	if !isVendored && (base.Broken != nil || base.lacksPackagesOf(t)) {
		if err := base.download(ctx); err != nil {
			return nil, err
		}
	}
	return base, ctx.Err()
}

// throughLinks adds the names under which the go command reaches the files of an overlay through symbolic
// links, because it looks them up by the name that it uses.
func (t *Tree) throughLinks(undo Overlay) Overlay {
	all := maps.Clone(undo)
	for _, p := range t.Packages {
		if !p.Module.IsLocal() {
			continue
		}
		if dir, err := filepath.EvalSymlinks(p.Module.Dir); err == nil && dir != p.Module.Dir {
			for name, replacement := range undo {
				if rest, inside := Relative(dir, name); inside {
					all[filepath.Join(p.Module.Dir, rest)] = replacement
				}
			}
		}
		for _, name := range slices.Concat(p.Inputs(), p.TestInputs()) {
			if _, known := all[name]; known {
				continue
			}
			target, _ := filepath.EvalSymlinks(name) // a file that is missing is in no overlay
			if replacement, replaced := undo[target]; replaced {
				all[name] = replacement
			}
		}
	}
	return all
}

// keepUncommittedModules leaves the directories alone that the base's go.mod files name in a replace
// directive and that its commit lacks, such as a clone of a dependency. It could not be built without them.
func (t *Tree) keepUncommittedModules() {
	for _, module := range t.Modules {
		name := filepath.Join(module, "go.mod")
		text, _ := t.ReadFile(name) // the go command reports what is wrong with it
		file, err := modfile.Parse(name, text, nil)
		if err != nil {
			continue
		}
		for _, replace := range file.Replace {
			dir := moduleDir(name, replace.New.Path)
			if replace.New.Version == "" && !t.Has(filepath.Join(dir, "go.mod")) {
				t.keep(dir)
			}
		}
	}
}

// keep leaves the files below a directory as they are on disk. A directory around the tree stays overlaid.
func (t *Tree) keep(dir string) {
	if _, isAround := Relative(dir, t.Dir); isAround {
		return
	}
	maps.DeleteFunc(t.Overlay, func(name, _ string) bool { return strings.HasPrefix(name, dir+string(filepath.Separator)) })
}

func (t *Tree) loadBase(ctx context.Context, head *Tree) error {
	work := head.work
	if os.Getenv("GOWORK") == "" {
		work = cmp.Or(t.Enclosing(t.Dir, "go.work"), work)
	}
	if work != "" && !t.Has(work) { // it is not committed, and applies to both sides
		delete(t.Overlay, work)
		delete(t.Overlay, work+".sum")
	}
	// Counts depend on the release of Go, and the base may ask for another.
	if release, _, _ := strings.Cut(t.Go["GOVERSION"], " "); version.IsValid(release) && t.Go["GOTOOLCHAIN"] != "local" {
		t.env = append(t.env, "GOTOOLCHAIN="+release)
	}
	if err := t.useWorkspace(work); err != nil {
		return err
	}
	if _, changed := t.Overlay[t.vendorList()]; changed && !modFlag.MatchString(t.Go["GOFLAGS"]) {
		return t.listWithOtherVendorList(ctx)
	}
	return t.list(ctx)
}

// IsModuleFile reports whether the go command reads a file to choose the versions of modules.
func IsModuleFile(name string) bool {
	isVendorList := strings.HasSuffix(filepath.ToSlash(name), "/vendor/modules.txt")
	return isVendorList || slices.Contains([]string{"go.mod", "go.sum", "go.work", "go.work.sum"}, filepath.Base(name))
}

// lacksPackagesOf reports whether an imported package cannot be loaded, unless the other tree has that fault too.
func (t *Tree) lacksPackagesOf(other *Tree) bool {
	for path, p := range t.Packages {
		theirs := other.Packages[path]
		isMissing := p.Error != nil && len(p.SourceFiles()) == 0 && !slices.Contains(t.Checked, p)
		if isMissing && (theirs == nil || theirs.Error == nil) {
			return true
		}
	}
	return false
}

// download returns an error if the modules that the tree requires cannot be downloaded.
func (t *Tree) download(ctx context.Context) error {
	var flags []string
	for _, module := range t.Modules {
		name := filepath.Join(module, "go.mod")
		text, _ := t.ReadFile(name)
		if _, err := modfile.Parse(name, text, nil); err != nil {
			return nil // the tree is broken, whatever can be downloaded
		}
	}
	if t.work == "" { // the command adds what go.sum lacks, so it gets a copy
		dir, err := os.MkdirTemp(t.Scratch, "download-")
		if err != nil {
			return err
		}
		for _, name := range []string{"go.mod", "go.sum"} {
			text, _ := t.ReadFile(filepath.Join(t.Go.Root(), name)) // go.sum may be absent
			if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
				return err
			}
		}
		flags = append(flags, "-modfile="+filepath.Join(dir, "go.mod"))
	}
	_, err := t.output(ctx, []string{"mod", "download"}, flags...)
	if failed, ok := errors.AsType[*command.Error](err); ok {
		return fmt.Errorf("cannot download the dependencies of %s; check GOPROXY and the network, or fill the module cache with go mod download at that commit:\n%s", t.Name, failed.Stderr)
	}
	return err
}
