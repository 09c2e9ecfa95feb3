package lint

import (
	"go/ast"
	"go/token"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// verdictDirs are the directories whose code turns a record into a verdict.
var verdictDirs = []string{
	"verdict/...", "internal/judge/...", "internal/trace/analysis", "cmd/internal/check", "cmd/msgpath/internal/selftest",
}

// Code must not compare an event's name with a literal, so that all facts about events stay in package event's table.
func TestEventsAreNotComparedAsStrings(t *testing.T) {
	for name, f := range goFiles(t) {
		if !matchAny(verdictDirs, path.Dir(name)) || strings.HasSuffix(name, "_test.go") {
			continue
		}
		for n := range ast.Preorder(f) {
			for _, operand := range comparedBy(n) {
				if kind := eventNamedBy(operand); kind.IsKnown() {
					t.Errorf("%s compares a string with %q: use event.Of and a constant", name, kind)
				}
			}
		}
	}
}

// comparedBy returns the operands of a comparison, of a case, or of slices.Contains.
func comparedBy(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if n.Op == token.EQL || n.Op == token.NEQ {
			return []ast.Expr{n.X, n.Y}
		}
	case *ast.CaseClause:
		return n.List
	case *ast.CallExpr:
		if function, ok := n.Fun.(*ast.SelectorExpr); ok && function.Sel.Name == "Contains" {
			return n.Args
		}
	}
	return nil
}

func eventNamedBy(e ast.Expr) event.Kind {
	literal, ok := e.(*ast.BasicLit)
	if !ok {
		return event.Unknown
	}
	text, _ := strconv.Unquote(literal.Value) // a number names no event
	return event.Of(text)
}
