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

// Base returns the working tree without its change. undo is an overlay with the base's version of each file that may
// differ. Its keys must not contain symbolic links.
//
// If the base's module files keep the go command from listing its packages, Base sets [Tree.Broken] and returns no
// error, because the change may repair those files. If the base's dependencies cannot be downloaded, Base returns an
// error, because the base itself may well be sound.
func (t *Tree) Base(ctx context.Context, undo Overlay) (*Tree, error) {
	base := t.clone()
	base.Name = "the base"
	base.Overlay = t.withSymlinkNames(undo)
	// CI often keeps these directories inside the checkout, without telling git to ignore them.
	for _, dir := range []string{t.Go["GOMODCACHE"], t.Go["GOCACHE"], t.Scratch} {
		if dir, err := RealPath(dir); err == nil {
			base.dropFromOverlay(dir)
		}
	}
	for name, replacement := range t.Overlay { // the user's overlay, from GOFLAGS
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
		// If no module file differs, only the overlay can be at fault.
		if !slices.ContainsFunc(slices.Collect(maps.Keys(base.Overlay)), IsModuleFile) {
			return nil, fmt.Errorf("list the packages of the base: %w", base.Broken)
		}
		base.Packages, base.Checked = make(map[string]*Package), nil
	}
	isVendored := base.vendorOverlay != nil
	if !isVendored && (base.Broken != nil || base.lacksPackagesOf(t)) {
		if err := base.checkDownload(ctx); err != nil {
			return nil, err
		}
	}
	return base, ctx.Err()
}

// withSymlinkNames returns a copy of undo that also has each name by which the go command reaches one of its files
// through a symbolic link. The go command does not resolve links when it looks up a file in an overlay.
func (t *Tree) withSymlinkNames(undo Overlay) Overlay {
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

// keepUncommittedModules drops from the overlay each directory that a replace directive of the base names but that
// the base's commit lacks, such as a local clone of a dependency. The base could not be built without them.
func (t *Tree) keepUncommittedModules() {
	for _, module := range t.Modules {
		name := filepath.Join(module, "go.mod")
		text, _ := t.ReadFile(name) // the go command will report an unreadable go.mod
		file, err := modfile.Parse(name, text, nil)
		if err != nil {
			continue
		}
		for _, replace := range file.Replace {
			dir := moduleDir(name, replace.New.Path)
			if replace.New.Version == "" && !t.Has(filepath.Join(dir, "go.mod")) {
				t.dropFromOverlay(dir)
			}
		}
	}
}

// dropFromOverlay makes the tree see the files below dir as they are on disk. It does nothing if dir contains t.Dir.
func (t *Tree) dropFromOverlay(dir string) {
	if _, containsTree := Relative(dir, t.Dir); containsTree {
		return
	}
	maps.DeleteFunc(t.Overlay, func(name, _ string) bool { return strings.HasPrefix(name, dir+string(filepath.Separator)) })
}

func (t *Tree) loadBase(ctx context.Context, head *Tree) error {
	work := head.workFile
	if os.Getenv("GOWORK") == "" {
		work = cmp.Or(t.Enclosing(t.Dir, "go.work"), work)
	}
	if work != "" && !t.Has(work) { // an uncommitted go.work applies to both sides
		delete(t.Overlay, work)
		delete(t.Overlay, work+".sum")
	}
	// Counts depend on the Go release, so the base must use the working tree's even if it asks for another.
	if release, _, _ := strings.Cut(t.Go["GOVERSION"], " "); version.IsValid(release) && t.Go["GOTOOLCHAIN"] != "local" {
		t.env = append(t.env, "GOTOOLCHAIN="+release)
	}
	if err := t.useWorkspace(work); err != nil {
		return err
	}
	if _, changed := t.Overlay[t.vendorListPath()]; changed && !modFlag.MatchString(t.Go["GOFLAGS"]) {
		return t.listWithChangedVendorList(ctx)
	}
	return t.listPackages(ctx)
}

// IsModuleFile reports whether the go command reads a file to choose the versions of modules.
func IsModuleFile(name string) bool {
	isVendorList := strings.HasSuffix(filepath.ToSlash(name), "/vendor/modules.txt")
	return isVendorList || slices.Contains([]string{"go.mod", "go.sum", "go.work", "go.work.sum"}, filepath.Base(name))
}

// lacksPackagesOf reports whether t cannot load an imported package, unless other has an error for that package too.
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

// checkDownload downloads the modules that the tree requires, and returns an error if that fails.
func (t *Tree) checkDownload(ctx context.Context) error {
	var flags []string
	for _, module := range t.Modules {
		name := filepath.Join(module, "go.mod")
		text, _ := t.ReadFile(name)
		if _, err := modfile.Parse(name, text, nil); err != nil {
			return nil // the tree is broken, whether or not its modules can be downloaded
		}
	}
	if t.workFile == "" { // go mod download adds missing entries to go.sum, so give it a copy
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
	_, err := t.goOutput(ctx, []string{"mod", "download"}, flags...)
	if commandErr, ok := errors.AsType[*command.Error](err); ok {
		return fmt.Errorf("cannot download the dependencies of %s; check GOPROXY and the network, or fill the module cache with go mod download at that commit:\n%s", t.Name, commandErr.Stderr)
	}
	return err
}
