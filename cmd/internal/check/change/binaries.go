package change

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// Alters reports whether the tests of a package can behave differently in the base and the working tree. That is so
// if the package's testdata differs, or if its test binary is built from different Go, C or embedded files, imports,
// module versions or module settings. Alters ignores other files that the tests may read at run time. Otherwise an
// edit of the README would alter every package.
func (c *Change) Alters(importPath string) bool {
	before, after := c.Base.Packages[importPath], c.Head.Packages[importPath]
	if before == nil || after == nil || before.TestGODEBUG != after.TestGODEBUG || c.EditsTests(importPath) {
		return true
	}
	return c.editsTestData(after.Dir) ||
		!slices.EqualFunc(c.Base.Deps(importPath), c.Head.Deps(importPath), c.areBuiltAlike)
}

// EditsTestDataAround reports whether the change touches the testdata directory in dir or in a directory above dir.
// Packages often share the testdata of a parent directory.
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

// Data returns the changed files that a program may read at run time: all except compiled Go files and module files
// ([gotree.IsModuleFile]). The result includes embedded files, because a test may also read them from disk.
func (c *Change) Data() (files []string) {
	for _, name := range c.Files {
		_, isOtherFile := slices.BinarySearch(c.OtherFiles, name)
		isCompiled := filepath.Ext(name) == ".go" && !isOtherFile
		if !isCompiled && !gotree.IsModuleFile(name) {
			files = append(files, name)
		}
	}
	return files
}

// Includable returns the changed files that the user's C or assembly code in the test binary of a package might
// include without the go command knowing, such as a header in another directory. These are the non-Go files of
// [Change.Data] that go list does not report for the package with the C or assembly code. An overlay does not replace
// such a file, and the build cache does not notice when it changes.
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

// areBuiltAlike reports whether two packages are built from the same files in the same way.
func (c *Change) areBuiltAlike(before, after *gotree.Package) bool {
	if before.ImportPath != after.ImportPath || (before.Error == nil) != (after.Error == nil) {
		return false
	}
	oldModule, newModule := moduleOf(before), moduleOf(after)
	return oldModule.Source() == newModule.Source() && oldModule.GoVersion == newModule.GoVersion &&
		!c.filesDiffer(before.Inputs(), after.Inputs())
}

func moduleOf(p *gotree.Package) *gotree.Module { return cmp.Or(p.Module, new(gotree.Module)) }

// Moves maps the new import path of each package that has moved to its old one. For example, example.org/shop/codec
// becomes example.org/shop/v2/codec in a new major version. Moves looks only at packages that have tests and are in
// [gotree.Tree.Checked]. It pairs a new package with a removed one if both have the same short name, here codec, and
// no other new or removed package has that name.
func (c *Change) Moves() map[string]string {
	gone, added := testedOnlyIn(c.Base, c.Head), testedOnlyIn(c.Head, c.Base)
	moves := make(map[string]string)
	for name, paths := range added {
		if len(paths) == 1 && len(gone[name]) == 1 {
			moves[paths[0]] = gone[name][0]
		}
	}
	return moves
}

// testedOnlyIn returns the import paths of the packages in t.Checked that have tests and that the other tree lacks.
// The key is the package's short name: the last element of its import path, not counting a suffix such as /v2.
func testedOnlyIn(t, other *gotree.Tree) map[string][]string {
	paths := make(map[string][]string)
	for _, p := range t.Checked {
		inOther := other.Packages[p.ImportPath]
		if len(p.TestFiles()) > 0 && len(inOther.SourceFiles())+len(inOther.TestFiles()) == 0 {
			name := evidence.ScenarioOf(p.ImportPath)
			paths[name] = append(paths[name], p.ImportPath)
		}
	}
	return paths
}

// An Upgrade is a dependency whose version differs between the base and the working tree. It may be a downgrade.
type Upgrade struct {
	Module        string
	Before, After string // the module's version or its replacement: see [gotree.Module.Source]
}

// Upgrades returns the dependencies whose versions differ in the test binary of a package.
func (c *Change) Upgrades(importPath string) (upgrades []Upgrade) {
	baseVersions := make(map[string]string)
	for _, p := range c.Base.Deps(importPath) {
		baseVersions[moduleOf(p).Path] = moduleOf(p).Source()
	}
	for _, p := range c.Head.Deps(importPath) {
		m := moduleOf(p)
		upgrade := Upgrade{Module: m.Path, Before: baseVersions[m.Path], After: m.Source()}
		hasBothVersions := upgrade.Before != "" && upgrade.After != ""
		if hasBothVersions && upgrade.Before != upgrade.After && !slices.Contains(upgrades, upgrade) {
			upgrades = append(upgrades, upgrade)
		}
	}
	return upgrades
}
