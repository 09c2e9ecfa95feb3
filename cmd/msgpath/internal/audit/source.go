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
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
	"github.com/msgpath/msgpath/internal/base/probe"
	"github.com/msgpath/msgpath/internal/process/command"
)

// directive, followed by a reason, declares the passes of a line.
const directive = "//msgpath:pass"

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

// load reads the package with the import path routes, and the packages of the node.
func load(ctx context.Context, dir, routes string) (*source, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	node, err := nodePackages(ctx, dir, routes, nil)
	if err != nil {
		return nil, err
	}
	config := &packages.Config{
		Context: ctx, Dir: dir, BuildFlags: []string{countersFlag},
		Mode: packages.LoadSyntax | packages.NeedModule,
	}
	pkgs, err := packages.Load(config, append(node, routes)...)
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

// harness matches the imports with which the routes simulate a network and report their results.
var harness = anyOf(module + `(verdict|bench/.*|internal/(judge|process|testutil)/.*|internal/base/probe)`)

// nodePackages returns the import paths of the checkout's packages that the routes depend on, other than through their
// harness. It adds env to the environment of the go command.
func nodePackages(ctx context.Context, dir, routes string, env []string) ([]string, error) {
	list := func(args ...string) ([]string, error) {
		output, err := command.Text(ctx, dir, env, append([]string{"go", "list", countersFlag}, args...)...)
		return strings.Fields(output), err
	}
	imports, err := list("-f", `{{join .Imports " "}}`, routes)
	if err != nil {
		return nil, err
	}
	const ownPath = "{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}"
	return list(append([]string{"-deps", "-f", ownPath}, slices.DeleteFunc(imports, harness.MatchString)...)...)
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
	for _, number := range declaredLines(p.Fset, file.Syntax) {
		s.isDeclared[lineAt(number)] = true
	}
}

// declaredLines returns the lines of file whose passes are declared with a reason.
func declaredLines(fset *token.FileSet, file *ast.File) (numbers []int) {
	for comment, number := range uncounted.CommentedLines(fset, file) {
		// The directive may follow another comment on its line.
		if _, reason, _ := strings.Cut(comment.Text, directive+" "); strings.TrimSpace(reason) != "" {
			numbers = append(numbers, number)
		}
	}
	return numbers
}
