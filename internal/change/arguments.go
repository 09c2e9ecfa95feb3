package change

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file reads a called function to find out what it does with an argument.

// A parameter is one that an argument reaches.
type parameter struct {
	callee *body
	number int // as in [origin.parameter]
	depth  int // the number of calls on the way
}

func (p parameter) isOrigin(o origin) bool { return o.parameter == p.number }

// isIn reports whether a flow of the callee may have the parameter's bytes, and not only a number from them.
func (p parameter) isIn(f *flow) bool {
	t := p.callee.typeOf(f)
	if f.value == nil || t == nil || !isBytes(t) && !holdsBytes(t) && !types.IsInterface(t) {
		return false
	}
	return slices.ContainsFunc(p.callee.originsOfFlow(f), p.isOrigin)
}

// calleeNameOf returns the full name of the function that a flow is an argument of, or "". It distinguishes
// (*bytes.Buffer).Write, which copies, from net.Conn.Write.
func (b *body) calleeNameOf(f *flow) string {
	if f.call != nil {
		if callee, ok := b.calleeOf(f.call).(*types.Func); ok {
			return callee.FullName()
		}
	}
	return ""
}

// isOnlyCopiedByCallee reports whether a flow is an argument of a function that copies it and does not keep it.
func (b *body) isOnlyCopiedByCallee(f *flow) bool {
	return !b.isKeptByCallee(f) && b.followArgument(f, func(p parameter) bool {
		return slices.ContainsFunc(p.callee.calls, func(call *ast.CallExpr) bool {
			return p.callee.isCopyCall(call) && slices.ContainsFunc(p.callee.copiedBy(call), p.isOrigin)
		})
	})
}

// copiedBy returns the origins of what a call copies.
func (b *body) copiedBy(call *ast.CallExpr) (sources []origin) {
	if b.builtinOf(call) != "" {
		return b.originsOf(call.Args[len(call.Args)-1], 0)
	}
	for _, o := range b.originsOf(call, 0) {
		sources = append(sources, o.sources...)
	}
	return sources
}

// isKeptByCallee reports whether a flow is an argument of a function that stores it, sends it or gives it to
// a goroutine.
func (b *body) isKeptByCallee(f *flow) bool {
	return b.followArgument(f, func(p parameter) bool {
		return slices.ContainsFunc(p.callee.flows, func(inner *flow) bool {
			return inner.sink.keeps() && inner.sink.kind != toResult && p.isIn(inner)
		})
	})
}

// isReleasedByCallee reports whether a flow goes back to a pool, which must get the buffer itself.
func (b *body) isReleasedByCallee(f *flow) bool {
	const put = "(*sync.Pool).Put"
	return b.calleeNameOf(f) == put || b.followArgument(f, func(p parameter) bool {
		return slices.ContainsFunc(p.callee.flows, func(inner *flow) bool { return p.callee.calleeNameOf(inner) == put && p.isIn(inner) })
	})
}

// mayBeKeptByCallee reports whether a flow is an argument of a function that keeps it, or that has no source.
// The latter might fill the buffer instead, so it counts only if nothing can look at the buffer afterwards.
func (b *body) mayBeKeptByCallee(f *flow) bool {
	switch {
	case f.call == nil || b.isReleasedByCallee(f):
		return false
	case b.bodyOfCallee(f.call) != nil:
		return b.isKeptByCallee(f)
	}
	origins := b.originsAt(f)
	for node := range ast.Preorder(b.node) {
		if later, ok := node.(ast.Expr); ok && later.Pos() > f.call.End() && b.isBufferOf(later, origins) {
			return false
		}
	}
	return !slices.ContainsFunc(b.flows, func(other *flow) bool {
		return other.value != nil && (other.sink.keeps() || b.isNamedResult(other.target)) && b.isBufferOf(other.value, origins)
	})
}

// isBlank reports whether a flow has a buffer that was made here and that no call has been given yet, so that
// this call will fill it.
func (b *body) isBlank(f *flow) bool {
	origins := b.originsAt(f)
	isMadeHere := func(o origin) bool {
		call, isCall := o.node.(*ast.CallExpr)
		return o.kind == allocated && (!isCall || b.builtinOf(call) == "make")
	}
	isGivenEarlier := func(earlier *flow) bool {
		isArgument := earlier.sink.kind == toArgument || earlier.sink.kind == toAppend
		return isArgument && earlier.end < f.end && b.isBufferOf(earlier.value, origins)
	}
	return slices.ContainsFunc(origins, isMadeHere) && !slices.ContainsFunc(b.flows, isGivenEarlier)
}

// isBufferOf reports whether an expression is a slice or an array with the bytes of one of some origins.
func (b *body) isBufferOf(e ast.Expr, origins []origin) bool {
	t := b.info.Types[e]
	if !t.IsValue() {
		return false
	}
	_, isArray := t.Type.Underlying().(*types.Array)
	hasOrigin := func(o origin) bool { return hasName(origins, o.name) }
	return (isArray || isByteSlice(t.Type)) && slices.ContainsFunc(b.originsOf(e, 0), hasOrigin)
}

func (b *body) isNamedResult(e ast.Expr) bool {
	name, _ := e.(*ast.Ident)
	variable, isVariable := b.info.ObjectOf(name).(*types.Var)
	return isVariable && variable.Kind() == types.ResultVar
}

// followArgument reports whether something holds for the function that a flow is an argument of, or for
// one to which that passes it on.
func (b *body) followArgument(f *flow, holds func(parameter) bool) bool {
	const maxDepth = 3
	reached := b.parameterFor(f)
	for i := 0; i < len(reached); i++ { // the list grows
		p := reached[i]
		if holds(p) {
			return true
		}
		for _, inner := range p.callee.flows {
			if p.depth == maxDepth || inner.call == nil || !p.isIn(inner) {
				continue
			}
			for _, next := range p.callee.parameterFor(inner) {
				next.depth += p.depth
				if !slices.Contains(reached, next) {
					reached = append(reached, next)
				}
			}
		}
	}
	return false
}

// parameterFor returns the parameter that a flow goes to, or none if the function has no source.
func (b *body) parameterFor(f *flow) []parameter {
	if f.call == nil {
		return nil
	}
	callee := b.bodyOfCallee(f.call)
	if callee == nil {
		return nil
	}
	number := min(slices.Index(b.argumentsOf(f.call), f.value)+1, len(callee.parameters)) // it may be variadic
	return []parameter{{callee: callee, number: number, depth: 1}}
}
