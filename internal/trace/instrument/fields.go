package instrument

import (
	"fmt"
	"go/ast"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/evidence/event"
)

// onlyField notes each decode into a local variable of which the function then reads one
// field and nothing else: reading that field would do. It sees a decode by the name of its
// function, and asks for no types; a variable that is passed on counts as read whole.
func (r *rewriting) onlyField(events []event) {
	var decodes []string
	for _, e := range events {
		if e.kind == kinds.Decode && !e.bytes.isMeasured() { // a stream's method is not called on the message
			decodes = append(decodes, e.name)
		}
	}
	narrow := make(map[string]bool) // types with one field, of which nothing could be spared
	for _, s := range r.files {
		ast.Inspect(s.Syntax, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				t, ok := spec.Type.(*ast.StructType)
				narrow[spec.Name.Name] = ok && t.Fields.NumFields() == 1
			}
			return true
		})
	}
	r.functions(func(s *source, f *ast.FuncDecl) {
		if f.Body == nil {
			return
		}
		for name, call := range decodedInto(f.Body, decodes, narrow) {
			if field := fieldRead(f.Body, name, call); field != "" {
				at := s.Position(call.Pos())
				r.note("only", fmt.Sprintf("%s:%d", path.Join(r.pkg, filepath.Base(at.Filename)), at.Line), field)
			}
		}
	})
}

// decodedInto returns the calls that decode into a variable of the function itself. A type
// that is written out there, or is narrow, was made for what is read.
func decodedInto(body *ast.BlockStmt, decodes []string, narrow map[string]bool) map[string]*ast.CallExpr {
	wide := func(t ast.Expr) bool {
		_, writtenOut := t.(*ast.StructType)
		name, ok := t.(*ast.Ident)
		return t != nil && !writtenOut && !(ok && narrow[name.Name])
	}
	local, calls := make(map[string]bool), make(map[string]*ast.CallExpr)
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			for _, name := range n.Names {
				local[name.Name] = len(n.Values) == 0 && wide(n.Type)
			}
		case *ast.AssignStmt:
			if name, ok := n.Lhs[0].(*ast.Ident); ok && n.Tok == token.DEFINE && len(n.Lhs) == len(n.Rhs) {
				local[name.Name] = wide(newType(n.Rhs[0]))
			}
		case *ast.CallExpr:
			into := ast.Expr(nil)
			switch called := n.Fun.(type) {
			case *ast.Ident:
				if slices.Contains(decodes, called.Name) && len(n.Args) > 1 {
					into = n.Args[len(n.Args)-1]
				}
			case *ast.SelectorExpr:
				if !slices.Contains(decodes, called.Sel.Name) {
					break
				}
				into = called.X // a method of the message
				if len(n.Args) > 1 {
					into = n.Args[len(n.Args)-1]
				}
			}
			if address, ok := into.(*ast.UnaryExpr); ok && address.Op == token.AND {
				into = address.X
			}
			if name, ok := into.(*ast.Ident); ok && local[name.Name] {
				calls[name.Name] = n
			}
		}
		return true
	})
	return calls
}

// newType returns T if x makes an empty value: new(T), T{} or &T{}.
func newType(x ast.Expr) ast.Expr {
	if address, ok := x.(*ast.UnaryExpr); ok {
		x = address.X
	}
	switch x := x.(type) {
	case *ast.CompositeLit:
		if len(x.Elts) == 0 {
			return x.Type
		}
	case *ast.CallExpr:
		if isIdent(x.Fun, "new") && len(x.Args) == 1 {
			return x.Args[0]
		}
	}
	return nil
}

// fieldRead returns the only field of a variable that is read outside the decoding call, ""
// if there are none or several, or if the variable itself is used.
func fieldRead(body *ast.BlockStmt, name string, decoding *ast.CallExpr) string {
	var fields []string
	whole := false
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			method, ok := n.Fun.(*ast.SelectorExpr)
			whole = whole || n != decoding && ok && isIdent(method.X, name) && !strings.HasPrefix(method.Sel.Name, "Get")
			return n != decoding
		case *ast.SelectorExpr:
			if isIdent(n.X, name) {
				fields = append(fields, strings.TrimPrefix(n.Sel.Name, "Get"))
				return false
			}
		case *ast.ValueSpec:
			return !slices.ContainsFunc(n.Names, func(id *ast.Ident) bool { return id.Name == name })
		case *ast.AssignStmt:
			return n.Tok != token.DEFINE || !isIdent(n.Lhs[0], name)
		case *ast.Ident:
			whole = whole || n.Name == name
		}
		return true
	})
	if slices.Sort(fields); whole || len(slices.Compact(fields)) != 1 {
		return ""
	}
	return fields[0]
}
