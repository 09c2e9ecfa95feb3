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

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
)

// Code holds either the non-test Go files or the test files of a package, from the base or from the working tree.
type Code struct {
	Package   *gotree.Package // nil if the tree lacks the package
	Files     []*edit.File    // named by absolute paths; callers share them, so parse a file again before editing it
	Functions []*Function

	// Unparsed has the errors of the files that could not be read or parsed, and are therefore missing from Files.
	// Either the package does not compile, or it uses syntax from a later Go release than msgpath was built with.
	Unparsed error

	lineSet      map[string]bool   // the lines of all files, each passed through withoutSpaces
	tokensByFile map[string]string // the result of tokensOf, or the whole text of a cgo file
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
	c := &Code{Package: p, lineSet: make(map[string]bool), tokensByFile: make(map[string]string)}
	for _, name := range names {
		text, err := t.ReadFile(name)
		if err != nil {
			c.Unparsed = errors.Join(c.Unparsed, err)
			continue
		}
		for line := range strings.Lines(string(text)) {
			c.lineSet[withoutSpaces(line)] = true
		}
		c.tokensByFile[name] = tokensOf(text)
		if slices.Contains(p.CgoFiles, filepath.Base(name)) { // the comments of a cgo file contain C code
			c.tokensByFile[name] = string(text)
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

func (c *Code) hasSameTokens(other *Code) bool { return maps.Equal(c.tokensByFile, other.tokensByFile) }

// functionsNotIn returns the functions of c for which other has no function with the same tokens.
func (c *Code) functionsNotIn(other *Code) []*Function {
	known := make(map[string]bool)
	for _, f := range other.Functions {
		known[f.Tokens] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Functions), func(f *Function) bool { return known[f.Tokens] })
}

// withoutSpaces removes all white space from a line, because gofmt realigns a line when its neighbours are edited.
func withoutSpaces(line string) string { return strings.Join(strings.Fields(line), "") }

func tokensAt(file *edit.File, node ast.Node) string {
	return tokensOf(file.Text[file.Offset(node.Pos()):file.Offset(node.End())])
}

// tokensOf returns the tokens of code as one string, which comments and line breaks do not affect. Directives such
// as //go:linkname are kept.
func tokensOf(code []byte) string {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(code)), code, nil, scanner.ScanComments)
	var text strings.Builder
	for {
		_, kind, literal := tokens.Scan()
		switch {
		case kind == token.EOF:
			return text.String()
		case kind == token.SEMICOLON || kind == token.COMMA: // skipped, because a line break can add either token
		case kind == token.COMMENT && !strings.HasPrefix(literal, "//go:"):
		default:
			text.WriteString(cmp.Or(literal, kind.String()) + " ")
		}
	}
}
