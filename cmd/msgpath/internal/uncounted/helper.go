package uncounted

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/types/typeutil"
)

// works reports whether a function does more than count. Its counts are then for its own work, even
// if that is no event that this package knows, and must not cover the events of its callers:
//
//	send(set, w, bytes.Clone(m.Body)) // send counts its write to w as a copy
func (u *unit) works() bool {
	return u.performs != 0 || u.reads || produces(u.fn.Signature())
}

// produces reports whether the results of a function show work, as an error or a decoded message
// does. One that only counts may return an argument, a length, or a function to defer:
//
//	return copied(set, bytes.Clone(m.Body))
//	defer copying(set, len(m.Body))()
func produces(f *types.Signature) bool {
	given := slices.Collect(f.Params().Variables())
	if f.Recv() != nil {
		given = append(given, f.Recv())
	}
	for result := range f.Results().Variables() {
		isArgument := slices.ContainsFunc(given, func(v *types.Var) bool { return types.Identical(v.Type(), result.Type()) })
		isLength := types.Identical(result.Type(), types.Typ[types.Int])
		_, isFunc := result.Type().Underlying().(*types.Signature)
		if !isArgument && !isLength && !isFunc {
			return true
		}
	}
	return false
}

// findReaders marks the units that hand bytes to a function that reads them. A function outside
// the program is assumed to.
func (p *program) findReaders() {
	for _, u := range p.units {
		for _, s := range u.sites {
			if s.bytes && !p.packages[s.callee.Pkg()] {
				u.reads = true
			}
		}
	}
	p.spread(func(u *unit, c caller) bool {
		if c.reads || !u.reads || !c.site.bytes {
			return false
		}
		c.reads = true
		return true
	})
}

// readsBytes reports whether n needs the content of a byte slice, and not only its length. It leaves
// the calls of declared functions to [program.findReaders].
func (r *reader) readsBytes(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IndexExpr:
		return r.hasBytes(n.X)
	case *ast.RangeStmt:
		return r.hasBytes(n.X)
	case *ast.CallExpr:
		switch callee := typeutil.Callee(r.TypesInfo, n).(type) {
		case *types.Builtin:
			return (callee.Name() == "append" || callee.Name() == "copy") && r.takesBytes(n)
		case *types.Var: // a function value, which may do anything
			return r.takesBytes(n)
		}
	}
	return false
}

func (r *reader) takesBytes(call *ast.CallExpr) bool {
	return slices.ContainsFunc(call.Args, r.hasBytes)
}

func (r *reader) hasBytes(x ast.Expr) bool {
	t := r.TypesInfo.TypeOf(x)
	return t != nil && isBytes(t)
}

// inCount reports whether stack leads into a call of package counters, whose arguments only measure.
func (r *reader) inCount(stack []ast.Node) bool {
	return slices.ContainsFunc(stack, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return false
		}
		fn := typeutil.StaticCallee(r.TypesInfo, call)
		return fn != nil && fn.Pkg() != nil && fn.Pkg().Path() == CountersPath
	})
}
