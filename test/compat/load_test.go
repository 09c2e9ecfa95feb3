package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/msgpath/msgpath"

// api holds the importable packages by their path within the module.
type api map[string]*types.Package

// loadAPI returns the importable packages of the modules in dirs. It type-checks declarations
// from source, because export data would mean compiling each release with its dependencies.
func loadAPI(t *testing.T, tags string, dirs ...string) api {
	t.Helper()
	all := make(api)
	for _, dir := range dirs {
		loaded, err := packages.Load(&packages.Config{
			Dir: dir, BuildFlags: []string{"-tags=" + tags}, Env: append(os.Environ(), "CGO_ENABLED=0"),
			Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps,
		}, "./...")
		public := slices.DeleteFunc(loaded, func(p *packages.Package) bool {
			return p.Name == "main" || strings.Contains(p.PkgPath+"/", "/internal/") || strings.HasPrefix(p.PkgPath, module+"/test/")
		})
		if err != nil || len(public) == 0 || packages.PrintErrors(public) > 0 {
			t.Fatalf("cannot list the packages in %s: %v", dir, err)
		}
		for p := range packages.Postorder(public) {
			if p.Types, err = typeCheck(p); err != nil {
				t.Fatal(err)
			}
		}
		for _, p := range public {
			all[strings.TrimPrefix(p.PkgPath, module+"/")] = p.Types
		}
	}
	return all
}

// Releases share most dependencies, so type-checked packages are cached.
var (
	fileSet = token.NewFileSet()
	checked = make(map[string]*types.Package) // keyed by path, files and imported packages
)

// typeCheck type-checks the declarations of p. The Types of p's imports must be set already.
func typeCheck(p *packages.Package) (*types.Package, error) {
	if p.PkgPath == "unsafe" {
		return types.Unsafe, nil
	}
	key := fmt.Sprint(p.PkgPath, p.GoFiles)
	for _, path := range slices.Sorted(maps.Keys(p.Imports)) {
		key += fmt.Sprintf(" %p", p.Imports[path].Types)
	}
	if checked[key] != nil {
		return checked[key], nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fileSet, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: importer(p.Imports)}
	result, err := config.Check(p.PkgPath, fileSet, files, nil)
	if err == nil {
		checked[key] = result
	}
	return result, err
}

type importer map[string]*packages.Package

func (i importer) Import(path string) (*types.Package, error) { return i[path].Types, nil }
