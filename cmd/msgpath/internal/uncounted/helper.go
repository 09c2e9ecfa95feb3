package uncounted

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

// CountingHelpers returns the functions of pkgs that do no work of their own, so that their counters are for the work
// of their callers. pkgs must have syntax and types.
func CountingHelpers(pkgs []*packages.Package) map[*types.Func]bool {
	var summaries []*summary
	for _, p := range pkgs {
		summaries = append(summaries, summarize(p, ""))
	}
	helpers := make(map[*types.Func]bool)
	for fn, u := range newProgram(summaries).functions {
		helpers[fn] = !u.doesMoreThanCount()
	}
	return helpers
}

// doesMoreThanCount reports whether u's function does work of its own, unlike a helper that only calls package
// counters. Its counter calls are then assumed to be for that work, even if this package does not recognise the work
// as an Event. They must not hide an uncounted event in a caller, such as the Clone here:
//
//	send(set, w, bytes.Clone(m.Body)) // send counts its write to w as a copy
func (u *unit) doesMoreThanCount() bool {
	return u.performs != 0 || u.readsBytes || resultsShowWork(u.fn.Signature())
}

// resultsShowWork reports whether the result types of f suggest that it does more than count, as an error or a decoded
// message does. A function that only counts may return an argument, a length, or a function to defer:
//
//	return copied(set, bytes.Clone(m.Body))
//	defer copying(set, len(m.Body))()
func resultsShowWork(f *types.Signature) bool {
	inputs := slices.Collect(f.Params().Variables())
	if f.Recv() != nil {
		inputs = append(inputs, f.Recv())
	}
	for result := range f.Results().Variables() {
		isArgument := slices.ContainsFunc(inputs, func(v *types.Var) bool {
			return types.Identical(v.Type(), result.Type())
		})
		isLength := types.Identical(result.Type(), types.Typ[types.Int])
		_, isFunc := result.Type().Underlying().(*types.Signature)
		if !isArgument && !isLength && !isFunc {
			return true
		}
	}
	return false
}

// markByteReaders sets readsBytes in each unit (a function or variable initializer) that passes a byte slice to a
// function that reads bytes. A function outside the examined packages is assumed to read the bytes that it gets.
func (p *program) markByteReaders() {
	for _, u := range p.units {
		for _, s := range u.sites {
			if s.passesBytes && !p.packages[s.callee.Pkg()] {
				u.readsBytes = true
			}
		}
	}
	p.propagate(func(u *unit, c caller) bool {
		if c.readsBytes || !u.readsBytes || !c.site.passesBytes {
			return false
		}
		c.readsBytes = true
		return true
	})
}

// readsBytes reports whether n needs the content of a byte slice, and not only its length. It returns false for
// calls of declared functions, which [program.markByteReaders] handles later.
func (r *reader) readsBytes(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IndexExpr:
		return r.isByteSlice(n.X)
	case *ast.RangeStmt:
		return r.isByteSlice(n.X)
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
	return slices.ContainsFunc(call.Args, r.isByteSlice)
}

func (r *reader) isByteSlice(x ast.Expr) bool {
	t := r.TypesInfo.TypeOf(x)
	return t != nil && IsBytes(t)
}

// inCounterCall reports whether stack contains a call of package counters. The arguments of such a call only
// measure work, so they do not count as reading bytes.
func (r *reader) inCounterCall(stack []ast.Node) bool {
	return slices.ContainsFunc(stack, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return false
		}
		fn := typeutil.StaticCallee(r.TypesInfo, call)
		return fn != nil && fn.Pkg() != nil && fn.Pkg().Path() == CountersPath
	})
}
