package audit

import (
	"context"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/tools/go/packages"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
	"github.com/msgpath/msgpath/internal/base/probe"
)

// A source is what the audit knows of a checkout.
type source struct {
	dir    string            // absolute
	routes string            // the package with TestAudit
	probed map[string][]byte // the texts with probes, by absolute file name

	functions  map[probe.Line]*function
	isDeclared map[probe.Line]bool
}

// A function is a top-level declaration, including its function literals.
type function struct {
	name       string
	onlyCounts bool // its counters are for the work of its callers
}

// load reads the packages with the import paths routes and node.
func load(ctx context.Context, dir, routes string, node []string) (*source, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	config := &packages.Config{
		Context: ctx, Dir: dir, BuildFlags: []string{countersFlag},
		Mode: packages.LoadSyntax | packages.NeedModule,
	}
	pkgs, err := packages.Load(config, append(slices.Clip(node), routes)...)
	if err != nil {
		return nil, err
	}
	s := &source{
		dir: dir, routes: routes, probed: make(map[string][]byte),
		functions: make(map[probe.Line]*function), isDeclared: make(map[probe.Line]bool),
	}
	helpers := uncounted.CountingHelpers(pkgs)
	for _, p := range pkgs {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		getsProbes := p.PkgPath != routes && p.PkgPath != uncounted.CountersPath // package probe imports counters
		for _, syntax := range p.Syntax {
			file, err := readFile(p.Fset, syntax)
			if err != nil {
				return nil, err
			}
			s.index(p, file, helpers)
			if getsProbes && !ast.IsGenerated(syntax) {
				insertProbes(p.TypesInfo, file)
			}
			if file.Edited() {
				s.probed[file.Name] = file.Bytes()
			}
		}
	}
	return s, nil
}

// readFile returns the file from which syntax has been parsed.
func readFile(fset *token.FileSet, syntax *ast.File) (*edit.File, error) {
	positions := fset.File(syntax.FileStart)
	text, err := os.ReadFile(positions.Name())
	if err != nil {
		return nil, err
	}
	if len(text) != positions.Size() {
		return nil, fmt.Errorf("%s has changed during the audit", positions.Name())
	}
	return edit.New(fset, syntax, text), nil
}

// index adds the functions and the declared lines of file to s.
func (s *source) index(p *packages.Package, file *edit.File, helpers map[*types.Func]bool) {
	name, _ := gotree.Relative(s.dir, file.Name)
	lineAt := func(number int) probe.Line { return probe.Line{File: filepath.ToSlash(name), Number: number} }

	for _, declaration := range file.Syntax.Decls {
		first, last := file.Line(declaration.Pos()), file.Line(declaration.End())
		f := &function{name: "the declaration at " + lineAt(first).String()}
		if d, isFunc := declaration.(*ast.FuncDecl); isFunc {
			f.name = p.Name + "." + edit.FuncName(d)
			f.onlyCounts = helpers[p.TypesInfo.Defs[d.Name].(*types.Func)]
		}
		for number := first; number <= last; number++ {
			s.functions[lineAt(number)] = f
		}
	}
	for number := range uncounted.DeclaredLines(p.Fset, file.Syntax) {
		s.isDeclared[lineAt(number)] = true
	}
}
