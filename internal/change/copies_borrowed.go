package change

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file accounts for a copy whose bytes cannot be matched between the two versions, as when it was
// inside a helper or a struct. The function has lost a call that copies, so whatever it newly hands on
// without owning it may stand in for that copy.

// addNewlyBorrowed records those values, if the function has lost more copies than are known so far.
func (x *comparison) addNewlyBorrowed() {
	lost := filter(x.lost, func(c copier) bool { return x.before.makesCopy(c.call) })
	if len(lost) <= len(x.copies) {
		return
	}
	for _, f := range x.after.flows {
		if x.after.isBorrowed(f) && x.isNewlyHandedOn(f) {
			c := Copy{Function: x.is, Line: x.lineFor(f, lost[0].call)}
			x.addValue(&c, f)
			x.after.restore(f)
			x.copies = append(x.copies, c)
		}
	}
}

// makesCopy reports whether a call copies bytes into new memory, or returns a value that holds a copy. Filling
// an older buffer does not count, because that mostly moves into a helper which returns the buffer.
func (b *body) makesCopy(call *ast.CallExpr) bool {
	if b.builtinOf(call) == "copy" && b.isCopyCall(call) {
		return slices.ContainsFunc(b.originsOf(call.Args[0], 0), origin.isPrivate)
	}
	if b.isCopyCall(call) {
		return slices.ContainsFunc(b.originsOf(call, 0), origin.isFreshCopy)
	}
	named, isFunction := b.calleeOf(call).(*types.Func)
	if !isFunction || b.isOpaque(named) {
		return false
	}
	if isByteSlice(b.typeOf(&flow{value: call})) {
		results := b.program.resultsOf(named)
		return len(results) > 0 && slices.ContainsFunc(results[0], origin.isFreshCopy)
	}
	const cloneDepth = 2 // a message's Clone often calls its header's Clone
	return b.returnsHolderOfCopy(call, cloneDepth)
}

// returnsHolderOfCopy reports whether a call returns a value that holds bytes, and copies some on the way.
func (b *body) returnsHolderOfCopy(call *ast.CallExpr, depth int) bool {
	if depth == 0 || !holdsBytes(b.typeOf(&flow{value: call})) {
		return false
	}
	callee := b.bodyOfCallee(call)
	return callee != nil && slices.ContainsFunc(callee.calls, func(inner *ast.CallExpr) bool {
		return callee.isCopyCall(inner) || callee.returnsHolderOfCopy(inner, depth-1)
	})
}

// isBorrowed reports whether a flow has bytes that others can reach and overwrite.
func (b *body) isBorrowed(f *flow) bool {
	if f.value == nil || !b.canLose(f) || b.isUpdatedByCallee(f) {
		return false
	}
	t := b.typeOf(f)
	if !isBytes(t) {
		_, isLiteral := withoutAddress(f.value).(*ast.CompositeLit) // its elements are flows of their own
		isShared := slices.ContainsFunc(b.originsAt(f), func(o origin) bool { return o.kind == shared })
		return !isLiteral && holdsBytes(t) && isShared
	}
	return slices.ContainsFunc(b.originsAt(f), func(o origin) bool {
		isField := o.kind == allocated && o.path != "" // such as the buffer of a reader that was made here
		return (o.kind == shared || o.kind == unknown || isField) && (isByteSlice(t) || o.isCast)
	})
}

// isUpdatedByCallee reports whether a flow assigns to something that its call is given, as in
// t.lines, err = add(line, t.lines).
func (b *body) isUpdatedByCallee(f *flow) bool {
	call, isCall := f.value.(*ast.CallExpr)
	isTarget := func(argument ast.Expr) bool { return textOf(unsliced(argument)) == textOf(f.target) }
	return isCall && f.target != nil && b.builtinOf(call) == "" && slices.ContainsFunc(call.Args, isTarget)
}

// isNewlyHandedOn reports whether a flow leaves the function in a way that the base lacks. An argument must
// take the place of a copy, because any other may be a buffer that the callee fills.
func (x *comparison) isNewlyHandedOn(f *flow) bool {
	was := filter(x.before.flows, func(old *flow) bool { return old.sink == f.sink && old.value != nil })
	isAsBefore := func(old *flow) bool { return textOf(old.value) == textOf(f.value) && x.before.isBorrowed(old) }
	if slices.ContainsFunc(was, isAsBefore) {
		return false
	}
	return f.sink.keeps() || f.sink.kind == toArgument && slices.ContainsFunc(was, x.before.hasCopy)
}

// hasCopy reports whether the value of a flow is or holds a copy.
func (b *body) hasCopy(f *flow) bool {
	isCopying := func(n ast.Node) bool {
		call, isCall := n.(*ast.CallExpr)
		return isCall && b.makesCopy(call)
	}
	return isCopying(f.value) || slices.ContainsFunc(b.originsAt(f), func(o origin) bool { return o.isFreshCopy() || isCopying(o.node) })
}

func withoutAddress(e ast.Expr) ast.Expr {
	if unary, ok := ast.Unparen(e).(*ast.UnaryExpr); ok {
		return ast.Unparen(unary.X)
	}
	return ast.Unparen(e)
}

// holdsBytes reports whether a value, or what it points to, has a byte slice among its fields or elements.
// It follows no further pointer, since nearly any object leads to a buffer in that way.
func holdsBytes(t types.Type) bool {
	if t == nil {
		return false
	}
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	const maxDepth = 4 // a type may contain a slice of itself
	return containsBytes(t, maxDepth)
}

func containsBytes(t types.Type, depth int) bool {
	if isByteSlice(t) || depth == 0 {
		return isByteSlice(t)
	}
	switch t := t.Underlying().(type) {
	case *types.Slice:
		return containsBytes(t.Elem(), depth-1)
	case *types.Array:
		return containsBytes(t.Elem(), depth-1)
	case *types.Map:
		return containsBytes(t.Elem(), depth-1)
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(field *types.Var) bool { return containsBytes(field.Type(), depth-1) })
	}
	return false
}
