package change

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file reads a called function to find out what it does with an argument.

// calleeDepth is how many calls deep an argument is followed.
const calleeDepth = 3

// calleeNameOf returns the full name of the function that a flow is an argument of, or "". It tells the Write
// of a buffer, which copies, from that of a connection.
func (b *body) calleeNameOf(f *flow) string {
	if f.call != nil {
		if callee, ok := b.calleeOf(f.call).(*types.Func); ok {
			return callee.FullName()
		}
	}
	return ""
}

// isCopiedByCallee reports whether a flow is an argument of a function that makes a copy of it.
func (b *body) isCopiedByCallee(f *flow) bool {
	return b.followArgument(f, calleeDepth, func(callee *body, isArgument func(origin) bool) bool {
		return slices.ContainsFunc(callee.calls, func(call *ast.CallExpr) bool {
			return callee.isCopyCall(call) && slices.ContainsFunc(callee.copiedBy(call), isArgument)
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
	return b.followArgument(f, calleeDepth, func(callee *body, isArgument func(origin) bool) bool {
		return slices.ContainsFunc(callee.flows, func(inner *flow) bool {
			return inner.sink.keeps() && inner.sink.kind != toResult && callee.carries(inner, isArgument)
		})
	})
}

// followArgument reports whether something holds for the function that a flow is an argument of, or for
// one to which that passes it on.
func (b *body) followArgument(f *flow, depth int, holds func(callee *body, isArgument func(origin) bool) bool) bool {
	if f.call == nil || depth == 0 {
		return false
	}
	callee := b.bodyOfCallee(f.call)
	if callee == nil {
		return false
	}
	parameter := min(slices.Index(b.argumentsOf(f.call), f.value)+1, len(callee.parameters)) // it may be variadic
	isArgument := func(o origin) bool { return o.parameter == parameter }
	return holds(callee, isArgument) || slices.ContainsFunc(callee.flows, func(inner *flow) bool {
		return inner.call != nil && callee.carries(inner, isArgument) && callee.followArgument(inner, depth-1, holds)
	})
}

// carries reports whether a flow may have the bytes of an origin, and not only a number from them or their address.
func (b *body) carries(f *flow, isWanted func(origin) bool) bool {
	t := b.typeOf(f)
	if f.value == nil || t == nil || !isBytes(t) && !holdsBytes(t) && !types.IsInterface(t) {
		return false
	}
	return slices.ContainsFunc(b.originsOfFlow(f), isWanted)
}

// isPassedOn reports whether a flow gives a buffer to a function that may keep it. A function that cannot be read
// might fill the buffer instead, unless nothing looks at that afterwards.
func (b *body) isPassedOn(f *flow) bool {
	if f.call == nil {
		return false
	}
	if b.bodyOfCallee(f.call) != nil {
		return b.isKeptByCallee(f)
	}
	for node := range ast.Preorder(b.node) {
		if later, ok := node.(ast.Expr); ok && later.Pos() > f.call.End() && b.isSliceOf(later, b.originsAt(f)) {
			return false
		}
	}
	return true
}

// isSliceOf reports whether an expression is a value with the bytes of one of some origins.
func (b *body) isSliceOf(e ast.Expr, origins []origin) bool {
	t := b.info.Types[e]
	return t.IsValue() && isByteSlice(t.Type) && slices.ContainsFunc(b.originsOf(e, 0), func(o origin) bool { return hasName(origins, o.name) })
}
