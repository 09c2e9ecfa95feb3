package provezero

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const testCounters = "example.org/counters"

// countTypes declares the types that counters/off.go needs from the rest of its package.
const countTypes = "\ntype (\n\tSiteCounts struct{}\n\tSiteLines struct{}\n)\n"

// stripped type-checks src as the package with the given import path, and returns src after strip. src may import
// testCounters, which is built from the real counters/off.go.
func stripped(t *testing.T, path, src string) (string, error) {
	t.Helper()
	off, err := os.ReadFile("../../../../counters/off.go")
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	known := fakeImporter{}
	text := string(off) + countTypes
	known[testCounters] = typeCheck(t, fset, known, testCounters, text).Types
	pkg := typeCheck(t, fset, known, path, src)
	files, _, err := strip(pkg, testCounters)
	if out, ok := files[pkg.CompiledGoFiles[0]]; ok {
		src = string(out)
	}
	return src, err
}

type fakeImporter map[string]*types.Package

func (m fakeImporter) Import(path string) (*types.Package, error) {
	if p := m[path]; p != nil {
		return p, nil
	}
	p := types.NewPackage(path, path[strings.LastIndexByte(path, '/')+1:])
	p.MarkComplete()
	return p, nil
}

func typeCheck(t *testing.T, fset *token.FileSet, known fakeImporter, path, src string) *packages.Package {
	t.Helper()
	name := filepath.Join(t.TempDir(), "p.go")
	if err := os.WriteFile(name, []byte(src), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(fset, name, src, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		Implicits: map[ast.Node]types.Object{}, Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	pkg, err := (&types.Config{Importer: known}).Check(path, fset, []*ast.File{file}, info)
	if err != nil {
		t.Fatal(err)
	}
	return &packages.Package{PkgPath: path, Name: pkg.Name(), Types: pkg, Fset: fset, Syntax: []*ast.File{file}, CompiledGoFiles: []string{name}, TypesInfo: info}
}

const preamble = "package p\n\nimport \"" + testCounters + "\"\n\nvar c counters.Set\n\n"

func TestStrip(t *testing.T) {
	for _, tt := range []struct{ name, src, want string }{
		{"call", "func f(s counters.Site) { counters.Hash(c, s, 1) }", "func f() {  }"},
		{"other results stay", "func f() any { return counters.Load(c) }", "func f() any { return counters.Load(c) }"},
		{"variables", "var s = counters.NewSite(\"p.s\")\nvar (\n\ta = 1\n\tr = counters.NewSite(\"p.r\")\n)", "\nvar (\n\ta = 1\n\t\n)"},
		{"parameters and arguments", "func f(a int, s counters.Site, b int) { f(1, s, 2) }", "func f(a int, b int) { f(1, 2) }"},
		{"last of several lines", "func f(\n\ta int,\n\ts counters.Site,\n) {\n\tf(\n\t\ta,\n\t\ts,\n\t)\n}", "func f(\n\ta int,\n\t\n) {\n\tf(\n\t\ta,\n\t\t\n\t)\n}"},
		{"only one", "func f(s, r counters.Site) { f(s, r) }", "func f() { f() }"},
		{"interface", "type i interface{ m(s counters.Site, n int) }", "type i interface{ m(n int) }"},
		{"fields", "type t struct {\n\ts counters.Site\n\tn int\n}\n\nvar v = t{s: counters.Site{}, n: 1}", "type t struct {\n\t\nn int\n}\n\nvar v = t{n: 1}"},
		{"block", "func f(n int) { if counters.Enabled && n > 1 { n++ } }", "func f(n int) { {} }"},
		{"either", "func f(n int) { if counters.Enabled { n++ } else { n-- } }", "func f(n int) { { n-- } }"},
		{"not", "func f(n int) { if !counters.Enabled { n++ } }", "func f(n int) { { n++ } }"},
		{"other condition", "func f(n int) { if n > 1 { n++ } }", "func f(n int) { if n > 1 { n++ } }"},
		{"last use", "func f() { n := 1; counters.Copy(c, counters.Site{}, n) }", "func f() { n := 1; {_ = n} }"},
		{"assignment", "func f(s counters.Site) { r := s; f(r) }", "func f() { ; f() }"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			out, err := stripped(t, "example.org/p", preamble+tt.src)
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.TrimPrefix(out, preamble); got != tt.want {
				t.Errorf("strip gives\n%s\nwant\n%s", got, tt.want)
			}
			if a, b := strings.Count(preamble+tt.src, "\n"), strings.Count(out, "\n"); a != b {
				t.Errorf("%d lines became %d", a, b)
			}
			if _, err := parser.ParseFile(token.NewFileSet(), "out.go", out, 0); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestStripBlanksImports(t *testing.T) {
	src := "package p\n\nimport \"" + testCounters + "\"\n\nfunc f(s counters.Site) { f(s) }\n"
	out, err := stripped(t, "example.org/p", src)
	if want := "import _ \"" + testCounters + "\""; err != nil || !strings.Contains(out, want) {
		t.Errorf("strip gives %v\n%s", err, out)
	}
}

func TestStripRefuses(t *testing.T) {
	for _, tt := range []struct{ name, src, want string }{
		{"result", "func f() counters.Site { panic(1) }", "p.go:7:10: a result of type counters.Site"},
		{"slice", "var v []counters.Site", "a container of counters.Site"},
		{"map", "var v map[counters.Site]int", "a container of counters.Site"},
		{"defer", "func f(s counters.Site) { defer counters.Hash(c, s, 1) }", "a deferred count"},
		{"go", "func f(s counters.Site) { go counters.Hash(c, s, 1) }", "a count in a goroutine"},
		{"mixed", "func f(s counters.Site) { r, n := s, 1; f(r); _ = n }", "an assignment of a Site among others"},
		{"or", "func f(n int) { if counters.Enabled || n > 1 { n++ } }", "a condition on counters.Enabled and on more"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := stripped(t, "example.org/p", preamble+tt.src)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
		})
	}
}

// In package counters, strip empties the functions of production-only files.
func TestStripCounters(t *testing.T) {
	const body = "package p\n\nfunc f(n int) {\n\tg(n)\n}\n\nfunc g(n int) (a, b int, c []string) { return n, n, nil }\n"
	const empty = "package p\n\nfunc f(n int) {}\n\n\n\nfunc g(n int) (a, b int, c []string) { return 0, 0, nil }\n"
	for _, tt := range []struct{ name, head, want string }{
		{"production", "//go:build !msgpathcounters\n\n", empty},
		{"both builds", "// A comment.\n\n", body},
		{"other constraint", "//go:build linux\n\n", body},
	} {
		t.Run(tt.name, func(t *testing.T) {
			out, err := stripped(t, testCounters, tt.head+body)
			if got := strings.TrimPrefix(out, tt.head); err != nil || got != tt.want {
				t.Errorf("strip gives %v\n%s\nwant\n%s", err, got, tt.want)
			}
		})
	}
}

// strip must leave counters/off.go as it is. Writing a zero value in another way can change the machine code of a
// caller, and so fail a correct program.
func TestStripKeepsCountersThatDoNothing(t *testing.T) {
	off, err := os.ReadFile("../../../../counters/off.go")
	if err != nil {
		t.Fatal(err)
	}
	src := string(off) + countTypes
	if out, err := stripped(t, testCounters, src); err != nil || out != src {
		t.Errorf("strip gives %v\n%s", err, out)
	}
}
