package change

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/gotree"
)

// Alters reports whether the tests of a package can differ between the sides: by a Go, C or embedded file,
// by their imports, by the version or settings of a module, or by the package's testdata. Other files that they
// read at run time do not count, or a change of the README would select every package.
func (c *Change) Alters(importPath string) bool {
	before, after := c.Base.Packages[importPath], c.Head.Packages[importPath]
	if before == nil || after == nil || before.TestGODEBUG != after.TestGODEBUG || c.EditsTests(importPath) {
		return true
	}
	return c.editsTestData(after.Dir) || !slices.EqualFunc(c.Base.Deps(importPath), c.Head.Deps(importPath), c.buildsAlike)
}

// EditsTestDataAround reports whether the testdata in a directory differs, or one above it, which packages
// often share.
func (c *Change) EditsTestDataAround(dir string) bool {
	for ; !c.editsTestData(dir); dir = filepath.Dir(dir) {
		if dir == filepath.Dir(dir) {
			return false
		}
	}
	return true
}

func (c *Change) editsTestData(dir string) bool {
	prefix := filepath.Join(dir, "testdata") + string(filepath.Separator)
	return slices.ContainsFunc(c.Files, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// Data returns the changed files that are neither compiled as Go nor choose modules. They include embedded
// files, which a test may read from the disk too.
func (c *Change) Data() (files []string) {
	for _, name := range c.Files {
		_, isOther := slices.BinarySearch(c.OtherFiles, name)
		isCompiled := filepath.Ext(name) == ".go" && !isOther
		if !isCompiled && !gotree.IsModuleFile(name) {
			files = append(files, name)
		}
	}
	return files
}

// Includable returns the changed files that C or assembly of the user's in the test binary of a package could
// include without the go command knowing: those that are no input of that code's own package. Neither an
// overlay nor the build cache applies to such a file.
func (c *Change) Includable(importPath string) (files []string) {
	for _, p := range c.Head.Deps(importPath) {
		if !p.HasForeignCode() || !p.Module.IsLocal() {
			continue
		}
		inputs := slices.Concat(p.Inputs(), c.Base.Packages[p.ImportPath].Inputs())
		for _, name := range c.Data() {
			if filepath.Ext(name) != ".go" && !slices.Contains(inputs, name) {
				files = append(files, name)
			}
		}
	}
	return files
}

// buildsAlike reports whether two packages are built from the same files in the same way.
func (c *Change) buildsAlike(before, after *gotree.Package) bool {
	if before.ImportPath != after.ImportPath || (before.Error == nil) != (after.Error == nil) {
		return false
	}
	was, is := moduleOf(before), moduleOf(after)
	return was.Source() == is.Source() && was.GoVersion == is.GoVersion && !c.differ(before.Inputs(), after.Inputs())
}

func moduleOf(p *gotree.Package) *gotree.Module { return cmp.Or(p.Module, new(gotree.Module)) }

// Moves returns the former import paths of the checked packages that have moved, by their new ones. A package
// has moved if one of its name is gone and it is new, as after a new major version of its module.
func (c *Change) Moves() map[string]string {
	gone, added := onlyIn(c.Base, c.Head), onlyIn(c.Head, c.Base)
	moves := make(map[string]string)
	for name, paths := range added {
		if len(paths) == 1 && len(gone[name]) == 1 {
			moves[paths[0]] = gone[name][0]
		}
	}
	return moves
}

// onlyIn returns the import paths of the checked packages with tests that the other tree lacks, by the names
// under which a trace has their benchmarks.
func onlyIn(t, other *gotree.Tree) map[string][]string {
	paths := make(map[string][]string)
	for _, p := range t.Checked {
		theirs := other.Packages[p.ImportPath]
		if len(p.TestFiles()) > 0 && len(theirs.SourceFiles())+len(theirs.TestFiles()) == 0 {
			name := evidence.ScenarioOf(p.ImportPath)
			paths[name] = append(paths[name], p.ImportPath)
		}
	}
	return paths
}

// An Upgrade is a dependency of which the sides use different versions. It may be a downgrade.
type Upgrade struct {
	Module        string
	Before, After string // versions, or what replaces the module
}

// Upgrades returns the dependencies whose versions differ in the test binary of a package.
func (c *Change) Upgrades(importPath string) (upgrades []Upgrade) {
	versions := make(map[string]string)
	for _, p := range c.Base.Deps(importPath) {
		versions[moduleOf(p).Path] = moduleOf(p).Source()
	}
	for _, p := range c.Head.Deps(importPath) {
		m := moduleOf(p)
		upgrade := Upgrade{Module: m.Path, Before: versions[m.Path], After: m.Source()}
		isBoth := upgrade.Before != "" && upgrade.After != ""
		if isBoth && upgrade.Before != upgrade.After && !slices.Contains(upgrades, upgrade) {
			upgrades = append(upgrades, upgrade)
		}
	}
	return upgrades
}
