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

	"github.com/msgpath/msgpath/internal/process/command"
)

// ErrNoModule is the error of [Tree.Base] if the change has added the main module.
var ErrNoModule = errors.New("the base does not have this module")

// Base returns the "base" of t, which is the working tree without its change. baseFiles is an overlay with the base's
// version of each file that may differ. Its keys must not contain symbolic links.
//
// If the go command cannot list the base's packages because of its go.mod or another module file, Base sets
// [Tree.Broken] and returns no error, because the change may repair that file. If the base's dependencies cannot be
// downloaded, Base returns an error instead, because nothing need be wrong with the base itself.
func (t *Tree) Base(ctx context.Context, baseFiles Overlay) (*Tree, error) {
	base := t.clone()
	base.Name = "the base"
	base.Overlay = t.withSymlinkNames(baseFiles)
	// CI often keeps these directories inside the checkout, without telling git to ignore them. Their files then
	// look as if the change had added them, but the base needs them too.
	for _, dir := range []string{t.Go["GOMODCACHE"], t.Go["GOCACHE"], t.Scratch} {
		if dir, err := RealPath(dir); err == nil {
			base.dropFromOverlay(dir)
		}
	}
	for name, replacement := range t.Overlay { // the user's overlay, from GOFLAGS
		if replacement != "" {
			replacement = baseFiles.Actual(replacement)
		}
		base.Overlay[name] = replacement
	}
	if mod := t.Go["GOMOD"]; mod != "" && !base.Has(mod) {
		return nil, ErrNoModule
	}
	base.keepUncommittedModules()

	base.Broken = base.loadBase(ctx, t)
	if base.Broken != nil {
		// Without a changed module file, the base has the same modules as the working tree, whose packages could be
		// listed. The error is then caused by the overlay, and does not mean that the base is broken.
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

// withSymlinkNames returns a copy of baseFiles with an additional entry for each file that the go command reaches
// through a symbolic link, under the name with the link. The go command does not resolve links in overlay lookups.
func (t *Tree) withSymlinkNames(baseFiles Overlay) Overlay {
	all := maps.Clone(baseFiles)
	for _, p := range t.Packages {
		if !p.Module.IsLocal() {
			continue
		}
		if dir, err := filepath.EvalSymlinks(p.Module.Dir); err == nil && dir != p.Module.Dir {
			for name, replacement := range baseFiles {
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
			if replacement, replaced := baseFiles[target]; replaced {
				all[name] = replacement
			}
		}
	}
	return all
}

// keepUncommittedModules lets the base see each directory that one of its replace directives names but that its commit
// lacks, such as a local clone of a dependency. The overlay would hide such a directory, and the base would not build.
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

// loadBase chooses the workspace and the Go release of the base t, and lists its packages. head is the working tree.
func (t *Tree) loadBase(ctx context.Context, head *Tree) error {
	work := head.workFile
	if os.Getenv("GOWORK") == "" {
		work = cmp.Or(t.Enclosing(t.Dir, "go.work"), work)
	}
	if work != "" && !t.Has(work) { // an uncommitted go.work applies to the base as well
		delete(t.Overlay, work)
		delete(t.Overlay, work+".sum")
	}
	// The counts that msgpath compares depend on the Go release. So the base must be built with the same release as the
	// working tree, even if it asks for another.
	if release, _, _ := strings.Cut(t.Go["GOVERSION"], " "); version.IsValid(release) && t.Go["GOTOOLCHAIN"] != "local" {
		t.env = append(t.env, "GOTOOLCHAIN="+release)
	}
	if err := t.useWorkspace(work); err != nil {
		return err
	}
	if _, changed := t.Overlay[t.vendorListPath()]; changed && !nonVendorModFlag.MatchString(t.Go["GOFLAGS"]) {
		return t.listWithChangedVendorList(ctx)
	}
	return t.listPackages(ctx)
}

// IsModuleFile reports whether the go command reads a file to choose the versions of modules.
func IsModuleFile(name string) bool {
	isVendorList := strings.HasSuffix(filepath.ToSlash(name), "/vendor/modules.txt")
	return isVendorList || slices.Contains([]string{"go.mod", "go.sum", "go.work", "go.work.sum"}, filepath.Base(name))
}

// lacksPackagesOf reports whether t imports a package that it cannot find. It ignores a package that has an error in
// the other tree too.
func (t *Tree) lacksPackagesOf(other *Tree) bool {
	for path, p := range t.Packages {
		inOther := other.Packages[path]
		isMissing := p.Error != nil && len(p.SourceFiles()) == 0 && !slices.Contains(t.Checked, p)
		if isMissing && (inOther == nil || inOther.Error == nil) {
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
