package audit

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
	"github.com/msgpath/msgpath/internal/testutil"
)

// plantedText is a file for macOS on arm64, with one pass that lacks its declaration.
const plantedText = `package message

import "os"

func planted(to, from []byte, name string) {
	_ = os.Remove(name)
	copy(to, from) //msgpath:pass for the test
	copy(to, from)
}
`

// The audit runs only the files of its own system. A pass in another system's file would fail unchanged code there. So
// each file that only some systems compile must type-check with its probes, and declare each line that may make a pass.
func TestFilesOfOtherSystemsDeclareTheirPasses(t *testing.T) {
	testutil.Slow(t)
	checkout, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	planted := filepath.Join(checkout, "message", "planted_darwin_arm64.go")
	fset := token.NewFileSet()
	config := packages.Config{
		Context: t.Context(), Dir: checkout, BuildFlags: []string{countersFlag},
		Fset: fset, ParseFile: testutil.QuickParser(fset, checkout), Overlay: map[string][]byte{planted: []byte(plantedText)},
	}

	systems := []string{"linux/amd64", "linux/arm64", "darwin/arm64", "darwin/amd64", "windows/amd64"}
	filesBySystem := make(map[string][]string)
	numSystems := make(map[string]int) // by file
	for _, system := range systems {
		node, err := importedPackages(t.Context(), checkout, envFor(system), routesPackage)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range loadFor(t, config, system, packages.NeedName|packages.NeedFiles, node) {
			if p.PkgPath != uncounted.CountersPath {
				filesBySystem[system] = append(filesBySystem[system], p.GoFiles...)
			}
		}
		for _, file := range filesBySystem[system] {
			numSystems[file]++
		}
	}

	var undeclared []string
	isChecked := make(map[string]bool)
	for _, system := range systems {
		var files []string
		for _, file := range filesBySystem[system] {
			if numSystems[file] < len(systems) && !isChecked[file] {
				files = append(files, file)
				isChecked[file] = true
			}
		}
		if len(files) > 0 {
			t.Logf("%s: %s", system, files)
			undeclared = append(undeclared, undeclaredPasses(t, config, system, files)...)
		}
	}
	if want := planted + ":8"; !slices.Equal(undeclared, []string{want}) {
		t.Errorf("want only %s; declare the others with %s reason, or move them to a file of all systems:\n%s",
			want, uncounted.PassDirective, strings.Join(undeclared, "\n"))
	}
}

func envFor(system string) []string {
	goos, goarch, _ := strings.Cut(system, "/")
	return []string{"GOOS=" + goos, "GOARCH=" + goarch, "CGO_ENABLED=0"}
}

func loadFor(t *testing.T, config packages.Config, system string, mode packages.LoadMode, patterns []string) []*packages.Package {
	t.Helper()
	config.Env, config.Mode = append(os.Environ(), envFor(system)...), mode
	pkgs, err := packages.Load(&config, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pkgs {
		if len(p.Errors) > 0 {
			t.Fatalf("%s: %v", system, p.Errors)
		}
	}
	return pkgs
}

// An importer has loaded packages by their import paths.
type importer map[string]*types.Package

func (i importer) Import(path string) (*types.Package, error) {
	if i[path] == nil {
		return nil, fmt.Errorf("%s is not loaded", path)
	}
	return i[path], nil
}

// undeclaredPasses type-checks the packages of files with the probes of those files. It returns the lines of files
// that may make a pass and lack a declaration.
func undeclaredPasses(t *testing.T, config packages.Config, system string, files []string) (lines []string) {
	patterns := []string{probePath}
	for _, file := range files {
		patterns = append(patterns, filepath.Dir(file))
	}
	pkgs := loadFor(t, config, system, packages.LoadAllSyntax, patterns)
	loaded := make(importer)
	for p := range packages.Postorder(pkgs) {
		loaded[p.PkgPath] = p.Types
	}
	for _, p := range pkgs {
		syntax := slices.Clone(p.Syntax)
		var probed []*ast.File
		for i, name := range p.CompiledGoFiles {
			if slices.Contains(files, name) {
				syntax[i] = withProbes(t, p, p.Syntax[i], name, config.Overlay[name])
				probed = append(probed, syntax[i])
			}
		}
		info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue), Uses: make(map[*ast.Ident]types.Object)}
		if _, err := (&types.Config{Importer: loaded}).Check(p.PkgPath, p.Fset, syntax, info); err != nil {
			t.Fatalf("%s, with probes: %v", system, err)
		}
		for _, file := range probed {
			declared := uncounted.DeclaredLines(p.Fset, file)
			for n := range ast.Preorder(file) {
				at := p.Fset.Position(n.Pos())
				if _, isDeclared := declared[at.Line]; mayBePass(info, n) && !isDeclared {
					lines = append(lines, fmt.Sprintf("%s:%d", at.Filename, at.Line))
				}
			}
		}
	}
	return lines
}

// withProbes inserts the probes into the named file of p, and parses it again. text is nil for a file on disk.
func withProbes(t *testing.T, p *packages.Package, syntax *ast.File, name string, text []byte) *ast.File {
	file := edit.New(p.Fset, syntax, text)
	var err error
	if text == nil {
		if file, err = readFile(p.Fset, syntax); err != nil {
			t.Fatal(err)
		}
	}
	insertProbes(p.TypesInfo, file)
	probed, err := parser.ParseFile(p.Fset, name, file.Bytes(), parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	return probed
}

// mayBePass reports whether n calls a probe other than one for a header or a string. A string here is a name, such as
// that of a file.
func mayBePass(info *types.Info, n ast.Node) bool {
	call, isCall := n.(*ast.CallExpr)
	if !isCall {
		return false
	}
	callee, isFunc := typeutil.Callee(info, call).(*types.Func)
	if !isFunc || callee.Pkg() == nil || callee.Pkg().Path() != probePath || callee.Name() == "Header" {
		return false
	}
	return len(call.Args) == 0 || !uncounted.IsString(info.TypeOf(call.Args[0]))
}
