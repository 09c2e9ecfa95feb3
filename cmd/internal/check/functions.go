package check

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"go/types"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A function is the declaration of a function, a method, or a variable that holds a function literal.
type function struct {
	pkg         *goPackage
	name        string // such as Handle or (*Relay).Next
	file        string // without its directory
	first, last int    // lines
	tokens      string // its code, without comments and layout
}

// path returns the file as profiles of coverage name it: example.org/shop/codec/frame.go.
func (f function) path() string { return f.pkg.ImportPath + "/" + f.file }

// pathInModule returns the file as a trace names it in its main module: codec/frame.go.
func (f function) pathInModule() string { return strings.TrimPrefix(f.path(), f.pkg.Module.Path+"/") }

func (f function) contains(file string, line int) bool {
	return f.first <= line && line <= f.last && (file == f.path() || file == f.pathInModule())
}

func (f function) String() string {
	return fmt.Sprintf("%s (%s:%d)", f.name, f.pathInModule(), f.first)
}

// functionsIn returns the functions that have a body. The package may be nil.
func (p *goPackage) functionsIn(files func(*goPackage) []string) (all []function) {
	if p == nil {
		return nil
	}
	for _, file := range files(p) {
		// A file that cannot be read or parsed fails the build.
		source, _ := os.ReadFile(filepath.Join(p.Dir, file))
		positions := token.NewFileSet()
		syntax, _ := parser.ParseFile(positions, file, append(source, '\n'), parser.SkipObjectResolution)
		for name, node := range declaredFunctions(syntax) {
			start := positions.PositionFor(node.Pos(), false)
			end := positions.PositionFor(node.End(), false)
			code := source[start.Offset:min(max(end.Offset, start.Offset), len(source))]
			all = append(all, function{pkg: p, name: name, file: file, first: start.Line, last: end.Line, tokens: tokensOf(code)})
		}
	}
	return all
}

// declaredFunctions yields the top-level declarations that contain statements, with their names.
func declaredFunctions(file *ast.File) iter.Seq2[string, ast.Node] {
	return func(yield func(string, ast.Node) bool) {
		wanted := true
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				wanted = wanted && (node.Body == nil || yield(nameOf(node), node))
				return false
			case *ast.ValueSpec:
				wanted = wanted && (!hasFunctionLiteral(node) || yield(node.Names[0].Name, node))
				return false
			}
			return true
		})
	}
}

func hasFunctionLiteral(spec *ast.ValueSpec) bool {
	for node := range ast.Preorder(spec) {
		if _, isLiteral := node.(*ast.FuncLit); isLiteral {
			return true
		}
	}
	return false
}

func sourceFiles(p *goPackage) []string { return slices.Concat(p.GoFiles, p.CgoFiles) }

func testFiles(p *goPackage) []string { return slices.Concat(p.TestGoFiles, p.XTestGoFiles) }

func nameOf(f *ast.FuncDecl) string {
	if f.Recv.NumFields() == 0 {
		return f.Name.Name
	}
	receiver := types.ExprString(f.Recv.List[0].Type)
	if strings.HasPrefix(receiver, "*") {
		receiver = "(" + receiver + ")"
	}
	return receiver + "." + f.Name.Name
}

// tokensOf returns code in a form that comments and line breaks do not change.
func tokensOf(code []byte) string {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(code)), code, nil, 0)
	var text strings.Builder
	for {
		_, kind, literal := tokens.Scan()
		switch kind {
		case token.EOF:
			return text.String()
		case token.SEMICOLON, token.COMMA: // a line break adds these
		default:
			text.WriteString(cmp.Or(literal, kind.String()) + " ")
		}
	}
}

// changedFunctions returns the functions of a tree that the other tree lacks, or has with other code.
// Tests are left out. A function that has moved to another file of its package has not changed.
func changedFunctions(t, other *tree) (changed []function) {
	for _, path := range slices.Sorted(maps.Keys(t.packages)) {
		p := t.packages[path]
		counterpart := other.packages[path]
		if !sameFiles(p, counterpart, sourceFiles) {
			changed = append(changed, without(p.functionsIn(sourceFiles), counterpart.functionsIn(sourceFiles))...)
		}
	}
	return changed
}

// without returns the functions whose code is not among others.
func without(functions, others []function) []function {
	known := make(map[string]bool)
	for _, f := range others {
		known[f.tokens] = true
	}
	return slices.DeleteFunc(slices.Clone(functions), func(f function) bool { return known[f.tokens] })
}
