package uncounted

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

// payloadName matches fields and getters of a payload.
var payloadName = regexp.MustCompile(`^(Get)?(Payload|Data|Body|Content)$|^Bytes$`)

// messageName matches the names of message types.
var messageName = regexp.MustCompile(`(Message|Msg|Envelope|Packet)$`)

// takesMessage reports whether a call of a general codec is of a message: an
// argument is one, or a payload stands anywhere in the call but for its length.
func (r *reader) takesMessage(call *ast.CallExpr) bool {
	found := slices.ContainsFunc(call.Args, func(x ast.Expr) bool { return r.isMessage(r.TypesInfo.TypeOf(x)) })
	ast.Inspect(call, func(n ast.Node) bool {
		if inner, ok := n.(*ast.CallExpr); ok && r.TypesInfo.Types[inner.Fun].IsBuiltin() {
			return false
		}
		x, ok := n.(ast.Expr)
		found = found || ok && r.isPayload(x)
		return !found
	})
	return found
}

// isMessage reports whether t is a message or holds some: a protobuf message, a
// type with the name of one, or a struct with a payload.
func (r *reader) isMessage(t types.Type) bool {
	for {
		container, ok := t.(interface{ Elem() types.Type })
		if !ok {
			break
		}
		t = container.Elem()
	}
	if isProtobuf(t) {
		return true
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		if pkg := named.Obj().Pkg(); pkg == nil || r.isStandard(pkg) {
			return false
		}
		if messageName.MatchString(named.Obj().Name()) {
			return true
		}
	}
	s, ok := t.Underlying().(*types.Struct)
	return ok && slices.ContainsFunc(slices.Collect(s.Fields()), func(f *types.Var) bool {
		return payloadName.MatchString(f.Name()) && (isBytes(f.Type()) || isString(f.Type()))
	})
}

// isPayload reports whether x is the payload of a message: a field or getter
// called so, or a variable of the unit that was assigned one, as a whole or
// without a head. A part with a constant end is a header.
func (r *reader) isPayload(x ast.Expr) bool {
	if t := r.TypesInfo.TypeOf(x); t == nil || !isBytes(t) && !isString(t) {
		return false
	}
	member := func(x ast.Expr, kind types.SelectionKind) bool {
		sel, ok := ast.Unparen(x).(*ast.SelectorExpr)
		if !ok || !payloadName.MatchString(sel.Sel.Name) {
			return false
		}
		s := r.TypesInfo.Selections[sel]
		if s == nil || s.Kind() != kind || s.Obj().Pkg() == nil || r.isStandard(s.Obj().Pkg()) {
			return false
		}
		return sel.Sel.Name != "Bytes" || r.isOurs(s.Obj().Pkg()) // of others, Bytes may be those of a key or an address
	}
	switch x := ast.Unparen(x).(type) {
	case *ast.Ident:
		return r.payloads[r.TypesInfo.ObjectOf(x)]
	case *ast.SliceExpr:
		return (x.High == nil || r.TypesInfo.Types[x.High].Value == nil) && r.isPayload(x.X)
	case *ast.SelectorExpr:
		return member(x, types.FieldVal)
	case *ast.CallExpr:
		return len(x.Args) == 0 && member(x.Fun, types.MethodVal)
	}
	return false
}

// isStandard: the paths of the standard library have no dot in their first
// element.
func (r *reader) isStandard(pkg *types.Package) bool {
	first, _, _ := strings.Cut(pkg.Path(), "/")
	return !strings.Contains(first, ".") && !r.isOurs(pkg)
}

// isOurs reports whether pkg is in the module that is looked at.
func (r *reader) isOurs(pkg *types.Package) bool {
	return pkg == r.Types || r.Module != nil && strings.HasPrefix(pkg.Path()+"/", r.Module.Path+"/")
}

// assign notes that a variable is assigned a payload.
func (r *reader) assign(to, from ast.Expr) {
	if id, ok := to.(*ast.Ident); ok && r.isPayload(from) {
		r.payloads[r.TypesInfo.ObjectOf(id)] = true
	}
}

// copied returns how call copies a payload, or "". Not a copy are a header in an
// array, and a conversion that the compiler does without a copy: in a comparison,
// as the key of a map, in a range.
func (r *reader) copied(call *ast.CallExpr, around ast.Node) string {
	i := slices.IndexFunc(call.Args, r.isPayload)
	if i < 0 {
		return ""
	}
	payload, fun := call.Args[i], r.TypesInfo.Types[call.Fun]
	switch {
	case fun.IsType():
		from := r.TypesInfo.TypeOf(payload)
		if !(isString(fun.Type) && isBytes(from)) && !(isBytes(fun.Type) && isString(from)) {
			return ""
		}
		switch n := around.(type) {
		case *ast.BinaryExpr:
			if n.Op != token.ADD {
				return ""
			}
		case *ast.IndexExpr, *ast.RangeStmt, *ast.SwitchStmt, *ast.CaseClause:
			return ""
		}
		return types.ExprString(call)
	case fun.IsBuiltin():
		name, from := types.ExprString(ast.Unparen(call.Fun)), call.Args[len(call.Args)-1]
		if r.isPayload(from) && (name == "copy" && !r.isArray(call.Args[0]) || name == "append" && call.Ellipsis.IsValid()) {
			return name + " of " + types.ExprString(from)
		}
	default:
		if fn, ok := typeutil.Callee(r.TypesInfo, call).(*types.Func); ok && copyingFunctions.MatchString(fn.Origin().FullName()) {
			return funcName(fn, r.Types) + " of " + types.ExprString(payload)
		}
	}
	return ""
}

// isArray reports whether x is a slice of an array.
func (r *reader) isArray(x ast.Expr) bool {
	s, ok := ast.Unparen(x).(*ast.SliceExpr)
	if !ok {
		return false
	}
	t := r.TypesInfo.TypeOf(s.X).Underlying()
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem().Underlying()
	}
	_, ok = t.(*types.Array)
	return ok
}

func isBytes(t types.Type) bool {
	s, ok := t.Underlying().(*types.Slice)
	if !ok {
		return false
	}
	b, ok := s.Elem().Underlying().(*types.Basic)
	return ok && b.Kind() == types.Byte
}

func isString(t types.Type) bool {
	b, ok := t.Underlying().(*types.Basic)
	return ok && b.Info()&types.IsString != 0
}
