package gotree

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// A Package is what go list reports about a package. The file names in its fields are relative to Dir, and those
// that its methods return are absolute.
type Package struct {
	ImportPath, Name, Dir string
	Standard              bool
	Module                *Module // nil in the standard library, and if the package was not found
	Error                 *struct{ Err string }
	Imports               []string

	GoFiles, CgoFiles                                []string
	CFiles, CXXFiles, MFiles, HFiles, FFiles, SFiles []string
	SwigFiles, SwigCXXFiles, SysoFiles, EmbedFiles   []string

	testFields
}

// testFields holds the fields of a [Package] that describe its tests.
type testFields struct {
	TestGoFiles, XTestGoFiles       []string
	TestEmbedFiles, XTestEmbedFiles []string
	TestImports, XTestImports       []string

	TestGODEBUG string // the default GODEBUG settings of the test binary
}

// A Module is what go list reports about the module of a package.
type Module struct {
	Path, Version, Dir, GoMod, GoVersion string
	Main                                 bool // it is the main module, or in the workspace
	Replace                              *Module
}

// Source identifies where the files of a module come from. It returns the module's version or, if the module is
// replaced, the replacement, such as "../lib" or "example.org/fork v1.0.1".
func (m *Module) Source() string {
	if m.Replace == nil {
		return m.Version
	}
	if m.Replace.Path == m.Path {
		return m.Replace.Version
	}
	return strings.TrimSpace(m.Replace.Path + " " + m.Replace.Version)
}

// IsLocal reports whether the files of a module come from a directory of the user's rather than from a release.
func (m *Module) IsLocal() bool {
	return m != nil && (m.Main || m.Replace != nil && m.Replace.Version == "")
}

// IsOwn reports whether a package is in the main module or the workspace.
func (p *Package) IsOwn() bool { return p.Module != nil && p.Module.Main }

// SourceFiles returns the Go files without the tests. A nil package has no files of any kind.
func (p *Package) SourceFiles() []string {
	if p == nil {
		return nil
	}
	return p.absolute(p.GoFiles, p.CgoFiles)
}

// ForeignFiles returns the code that is not Go, such as C and assembly.
func (p *Package) ForeignFiles() []string {
	if p == nil {
		return nil
	}
	return p.absolute(p.CFiles, p.CXXFiles, p.MFiles, p.HFiles, p.FFiles, p.SFiles, p.SwigFiles, p.SwigCXXFiles, p.SysoFiles)
}

// HasForeignCode reports whether building the package needs cgo, a C compiler or the assembler.
func (p *Package) HasForeignCode() bool { return len(p.CgoFiles)+len(p.ForeignFiles()) > 0 }

// Inputs returns all files that the package is built from.
func (p *Package) Inputs() []string {
	if p == nil {
		return nil
	}
	return slices.Concat(p.SourceFiles(), p.ForeignFiles(), p.absolute(p.EmbedFiles))
}

// TestFiles returns the Go files of the tests, the external ones included.
func (p *Package) TestFiles() []string {
	if p == nil {
		return nil
	}
	return p.absolute(p.TestGoFiles, p.XTestGoFiles)
}

// TestInputs returns the test files and what they embed.
func (p *Package) TestInputs() []string {
	if p == nil {
		return nil
	}
	return slices.Concat(p.TestFiles(), p.absolute(p.TestEmbedFiles, p.XTestEmbedFiles))
}

func (p *Package) absolute(lists ...[]string) (names []string) {
	for _, name := range slices.Concat(lists...) {
		names = append(names, filepath.Join(p.Dir, name))
	}
	return names
}

// Deps returns the packages in the test binary of pkg, ordered by import path. The result includes pkg itself, but
// not the standard library.
func (t *Tree) Deps(pkg string) (deps []*Package) {
	root := t.Packages[pkg]
	if root == nil {
		return nil
	}
	found := make(map[string]*Package)
	for pending := slices.Concat([]string{pkg}, root.TestImports, root.XTestImports); len(pending) > 0; pending = pending[1:] {
		if p := t.Packages[pending[0]]; p != nil && !p.Standard && found[p.ImportPath] == nil {
			found[p.ImportPath] = p
			pending = append(pending, p.Imports...)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(found)) {
		deps = append(deps, found[path])
	}
	return deps
}

// Importers returns the other packages in t.Checked whose test binaries contain pkg. Those that import pkg directly
// come first.
func (t *Tree) Importers(pkg string) []*Package {
	var direct, indirect []*Package
	for _, p := range t.Checked {
		switch {
		case p.ImportPath == pkg || len(p.TestFiles()) == 0:
		case slices.Contains(slices.Concat(p.Imports, p.TestImports, p.XTestImports), pkg):
			direct = append(direct, p)
		case slices.Contains(t.Deps(p.ImportPath), t.Packages[pkg]):
			indirect = append(indirect, p)
		}
	}
	return append(direct, indirect...)
}
