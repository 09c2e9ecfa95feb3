package instrument

import (
	"fmt"
	"go/ast"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/judge/event"
)

// noteSingleFieldReads finds functions that decode into a local variable and then read only one of its fields, so
// that decoding that field would be enough. It records each such decode in a note for the trace. It has no type
// information, and recognizes a decode by the name of the called function. If the variable is passed on, all of its
// fields count as read.
func (r *rewriter) noteSingleFieldReads(events []event) {
	var decodeNames []string
	for _, e := range events {
		if e.kind == kinds.Decode && !e.bytes.isSizeOnly() { // skip stream decoders: d.Decode(v) does not decode into d
			decodeNames = append(decodeNames, e.name)
		}
	}
	hasOneField := make(map[string]bool) // by type name; decoding such a type wastes no field
	for _, s := range r.files {
		ast.Inspect(s.Syntax, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				t, ok := spec.Type.(*ast.StructType)
				hasOneField[spec.Name.Name] = ok && t.Fields.NumFields() == 1
			}
			return true
		})
	}
	r.forEachFunc(func(s *source, f *ast.FuncDecl) {
		if f.Body == nil {
			return
		}
		for name, call := range decodesIntoLocals(f.Body, decodeNames, hasOneField) {
			if field := onlyFieldRead(f.Body, name, call); field != "" {
				at := s.Position(call.Pos())
				r.note("only", fmt.Sprintf("%s:%d", path.Join(r.pkg, filepath.Base(at.Filename)), at.Line), field)
			}
		}
	})
}

// decodesIntoLocals returns the calls that decode into a local variable, by the variable's name. It skips a variable
// whose type is an anonymous struct or has one field, because such a type presumably has only the fields needed.
func decodesIntoLocals(
	body *ast.BlockStmt, decodeNames []string, hasOneField map[string]bool,
) map[string]*ast.CallExpr {
	mayHaveUnreadFields := func(t ast.Expr) bool {
		_, isAnonymous := t.(*ast.StructType)
		name, ok := t.(*ast.Ident)
		return t != nil && !isAnonymous && !(ok && hasOneField[name.Name])
	}
	isCandidate := make(map[string]bool)
	calls := make(map[string]*ast.CallExpr)
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			for _, name := range n.Names {
				isCandidate[name.Name] = len(n.Values) == 0 && mayHaveUnreadFields(n.Type)
			}
		case *ast.AssignStmt:
			if name, ok := n.Lhs[0].(*ast.Ident); ok && n.Tok == token.DEFINE && len(n.Lhs) == len(n.Rhs) {
				isCandidate[name.Name] = mayHaveUnreadFields(emptyValueType(n.Rhs[0]))
			}
		case *ast.CallExpr:
			target := ast.Expr(nil)
			switch called := n.Fun.(type) {
			case *ast.Ident:
				if slices.Contains(decodeNames, called.Name) && len(n.Args) > 1 {
					target = n.Args[len(n.Args)-1]
				}
			case *ast.SelectorExpr:
				if !slices.Contains(decodeNames, called.Sel.Name) {
					break
				}
				target = called.X // m.Unmarshal(b) decodes into m
				if len(n.Args) > 1 {
					target = n.Args[len(n.Args)-1]
				}
			}
			if address, ok := target.(*ast.UnaryExpr); ok && address.Op == token.AND {
				target = address.X
			}
			if name, ok := target.(*ast.Ident); ok && isCandidate[name.Name] {
				calls[name.Name] = n
			}
		}
		return true
	})
	return calls
}

// emptyValueType returns T if x makes an empty value: new(T), T{} or &T{}.
func emptyValueType(x ast.Expr) ast.Expr {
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

// onlyFieldRead returns the only field of the variable name that is read outside the decoding call. It returns ""
// if there are none or several, or if the variable is used as a whole.
func onlyFieldRead(body *ast.BlockStmt, name string, decoding *ast.CallExpr) string {
	var fields []string
	usesWhole := false
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			method, ok := n.Fun.(*ast.SelectorExpr)
			usesWhole = usesWhole ||
				n != decoding && ok && isIdent(method.X, name) && !strings.HasPrefix(method.Sel.Name, "Get")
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
			usesWhole = usesWhole || n.Name == name
		}
		return true
	})
	slices.Sort(fields)
	if usesWhole || len(slices.Compact(fields)) != 1 {
		return ""
	}
	return fields[0]
}
