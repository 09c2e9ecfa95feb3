package change

import (
	"cmp"
	"errors"
	"go/ast"
	"go/scanner"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/trace/edit"
)

// Code is some Go files of one side of a package.
type Code struct {
	Package   *gotree.Package // nil if this side lacks it
	Files     []*edit.File    // named by their absolute names; they are shared, so parse a file again to edit it
	Functions []*Function

	// Unparsed has the errors of the files that are missing from Files. Either the package does not compile,
	// or it has syntax that is newer than this program.
	Unparsed error

	lines  map[string]bool   // see squeezed
	tokens map[string]string // by file
}

// A Function is the declaration of a function, a method, or a variable that holds a function literal.
type Function struct {
	Package *gotree.Package
	File    *edit.File
	Node    ast.Node // an *ast.FuncDecl with a body, or an *ast.ValueSpec
	Name    string   // such as Handle or (*Relay).Next
	Tokens  string   // its code, without comments and layout
}

func readCode(t *gotree.Tree, p *gotree.Package, names []string) *Code {
	c := &Code{Package: p, lines: make(map[string]bool), tokens: make(map[string]string)}
	for _, name := range names {
		text, err := t.ReadFile(name)
		if err != nil {
			c.Unparsed = errors.Join(c.Unparsed, err)
			continue
		}
		for line := range strings.Lines(string(text)) {
			c.lines[squeezed(line)] = true
		}
		c.tokens[name] = tokensOf(text)
		if slices.Contains(p.CgoFiles, filepath.Base(name)) { // its comments are C
			c.tokens[name] = string(text)
		}
		file, err := edit.Parse(name, text)
		if err != nil {
			c.Unparsed = errors.Join(c.Unparsed, err)
			continue
		}
		c.Files = append(c.Files, file)
		c.addFunctions(file)
	}
	return c
}

func (c *Code) addFunctions(file *edit.File) {
	add := func(name string, node ast.Node) {
		c.Functions = append(c.Functions, &Function{Package: c.Package, File: file, Node: node, Name: name, Tokens: tokensAt(file, node)})
	}
	ast.Inspect(file.Syntax, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Body != nil {
				add(edit.FuncName(node), node)
			}
			return false
		case *ast.ValueSpec:
			if hasFunctionLiteral(node) {
				add(node.Names[0].Name, node)
			}
			return false
		}
		return true
	})
}

func hasFunctionLiteral(spec *ast.ValueSpec) bool {
	for node := range ast.Preorder(spec) {
		if _, isLiteral := node.(*ast.FuncLit); isLiteral {
			return true
		}
	}
	return false
}

func (c *Code) isSameAs(other *Code) bool { return maps.Equal(c.tokens, other.tokens) }

// without returns the functions whose code the other side lacks.
func (c *Code) without(other *Code) []*Function {
	known := make(map[string]bool)
	for _, f := range other.Functions {
		known[f.Tokens] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Functions), func(f *Function) bool { return known[f.Tokens] })
}

// squeezed drops the spaces of a line, which gofmt changes when the lines around it are edited.
func squeezed(line string) string { return strings.Join(strings.Fields(line), "") }

func tokensAt(file *edit.File, node ast.Node) string {
	return tokensOf(file.Text[file.Offset(node.Pos()):file.Offset(node.End())])
}

// tokensOf returns code in a form that comments and line breaks do not change. Directives such as
// //go:linkname stay.
func tokensOf(code []byte) string {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(code)), code, nil, scanner.ScanComments)
	var text strings.Builder
	for {
		_, kind, literal := tokens.Scan()
		switch {
		case kind == token.EOF:
			return text.String()
		case kind == token.SEMICOLON || kind == token.COMMA: // a line break adds these
		case kind == token.COMMENT && !strings.HasPrefix(literal, "//go:"):
		default:
			text.WriteString(cmp.Or(literal, kind.String()) + " ")
		}
	}
}
