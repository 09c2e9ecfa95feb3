package change

import (
	"bytes"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/gotree"
)

// A program has the types of one side, checked from source as far as they are asked for. Errors are
// ignored, because the source may be of a later Go: an expression without a type holds no bytes.
type program struct {
	tree      *gotree.Tree
	positions *token.FileSet
	packages  map[string]*source // by import path
	standard  map[string]*source // shared by both sides
	results   map[*ast.FuncDecl][][]origin
	callees   map[*ast.FuncDecl]*body
}

// A source is a parsed package.
type source struct {
	files []*ast.File
	api   *types.Package // checked without the bodies of functions
	info  *types.Info    // of a check with them
}

func newPrograms(c *Change) (before, after *program) {
	positions, standard := token.NewFileSet(), make(map[string]*source)
	side := func(t *gotree.Tree) *program {
		return &program{
			tree: t, positions: positions, standard: standard,
			packages: make(map[string]*source),
			results:  make(map[*ast.FuncDecl][][]origin),
			callees:  make(map[*ast.FuncDecl]*body),
		}
	}
	return side(c.Base), side(c.Head)
}

// source returns nil for a package that is missing, and for the runtime, which is large and copies nothing for a user.
func (p *program) source(path string) *source {
	listed := p.tree.Packages[path]
	if listed == nil || path == "runtime" {
		return nil
	}
	known := p.packages
	if listed.Standard {
		known = p.standard
	}
	if known[path] != nil {
		return known[path]
	}
	s := new(source)
	known[path] = s
	for _, name := range listed.SourceFiles() {
		text, _ := p.tree.ReadFile(name)
		text = bytes.TrimPrefix(text, []byte("\ufeff")) // so that offsets are those of package edit
		file, _ := parser.ParseFile(p.positions, name, text, parser.SkipObjectResolution|parser.AllErrors)
		s.files = append(s.files, file)
	}
	s.api = p.check(path, s, nil)
	return s
}

func (p *program) check(path string, s *source, info *types.Info) *types.Package {
	isAPI := info == nil
	config := types.Config{Importer: importer{p, isAPI}, FakeImportC: true, IgnoreFuncBodies: isAPI, Error: func(error) {}}
	checked, _ := config.Check(path, p.positions, s.files, info)
	return checked
}

// An importer is a [types.Importer].
type importer struct {
	program *program
	isAPI   bool // it leaves out the internals of the standard library, which would take most of the time
}

func (i importer) Import(path string) (*types.Package, error) {
	if path == "unsafe" {
		return types.Unsafe, nil
	}
	listed := i.program.tree.Packages[path]
	isSkipped := i.isAPI && listed != nil && listed.Standard && slices.Contains(strings.Split(path, "/"), "internal")
	if !isSkipped {
		if s := i.program.source(path); s != nil && s.api != nil { // it is nil in a cycle of imports
			return s.api, nil
		}
	}
	return nil, errors.New("the package is left out")
}

// typed returns a package with the types of all its expressions, or nil.
func (p *program) typed(path string) *source {
	s := p.source(path)
	if s != nil && s.info == nil {
		s.info = &types.Info{
			Types: make(map[ast.Expr]types.TypeAndValue),
			Defs:  make(map[*ast.Ident]types.Object),
			Uses:  make(map[*ast.Ident]types.Object),
		}
		p.check(path, s, s.info)
	}
	return s
}

// bodyOf returns the typed version of a function of this side.
func (p *program) bodyOf(f *Function) *body {
	s := p.typed(f.Package.ImportPath)
	for _, file := range s.files {
		positions := p.positions.File(file.FileStart)
		if positions.Name() != f.File.Name {
			continue
		}
		start := positions.Pos(f.File.Offset(f.Node.Pos()))
		for node := range ast.Preorder(file) {
			switch node.(type) {
			case *ast.FuncDecl, *ast.ValueSpec:
				if node.Pos() == start {
					return newBody(p, s.info, node)
				}
			}
		}
	}
	return nil
}

// declarationOf returns the source of a function, if it has a body in Go.
func (p *program) declarationOf(f *types.Func) (*ast.FuncDecl, *types.Info) {
	if f.Pkg() == nil {
		return nil, nil
	}
	s := p.source(f.Pkg().Path())
	if s == nil {
		return nil, nil
	}
	for _, file := range s.files {
		for _, d := range file.Decls {
			if d, ok := d.(*ast.FuncDecl); ok && d.Name.Pos() == f.Pos() && d.Body != nil {
				return d, p.typed(f.Pkg().Path()).info
			}
		}
	}
	return nil, nil
}

func (p *program) isStandard(o types.Object) bool { return p.standard[o.Pkg().Path()] != nil }

func isString(t types.Type) bool {
	if t == nil {
		return false
	}
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Info()&types.IsString != 0
}

func isByteSlice(t types.Type) bool {
	if t == nil {
		return false
	}
	slice, ok := t.Underlying().(*types.Slice)
	return ok && types.Identical(slice.Elem().Underlying(), types.Typ[types.Byte])
}

func isBytes(t types.Type) bool { return isString(t) || isByteSlice(t) }
