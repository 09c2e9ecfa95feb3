package change

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file finds removed copies that cannot be put back.

const notBytes = "only a byte slice or a string can be watched"

// addLeftOver records the lost copies that nothing stands for. Their source may still have taken their place
// without a flow that shows it, as in a closure, a named result or a write in place.
func (x *comparison) addLeftOver() {
	removed := len(filter(x.lost, x.before.onlyCopies))
	for _, lost := range filter(x.unlocatedCopiers(), x.before.onlyCopies) {
		if len(x.copies) >= removed {
			return
		}
		line, _ := x.placeOf(lost.call.Pos())
		if x.hasCopyAt(line) || x.hasMoved(lost) {
			continue
		}
		c := Copy{Function: x.is, Line: line}
		// Where one side of the copy is a string, its source cannot stand in for it without an edit.
		if x.before.hasString(lost.call) && !x.editsSharedBytes() {
			c.IsUnshared = true
		} else {
			c.Reason = "they could not be located in the new code"
		}
		x.copies = append(x.copies, c)
	}
}

// onlyCopies reports whether a call returns a copy of bytes or of its one argument. Any other function that
// copies on its way, such as a constructor, may have been dropped for reasons of its own.
func (b *body) onlyCopies(c copier) bool {
	result := &flow{value: c.call}
	return b.makesCopy(c.call) && (b.isCopyCall(c.call) || isBytes(b.typeOf(result)) || b.deeplyCopied(result) != "")
}

// hasMoved reports whether a new function has the same call, as when a function is split.
func (x *comparison) hasMoved(lost copier) bool {
	return slices.ContainsFunc(x.newFunctions, func(f *body) bool { return slices.ContainsFunc(f.copiers(), lost.hasTextOf) })
}

// hasString reports whether a call copies from a string or into one.
func (b *body) hasString(call *ast.CallExpr) bool {
	isFromString := len(call.Args) > 0 && isString(b.info.TypeOf(call.Args[len(call.Args)-1]))
	copiesString := func(o origin) bool { return o.copiesString }
	return isFromString || isString(b.typeOf(&flow{value: call})) || slices.ContainsFunc(b.originsOf(call, 0), copiesString)
}

// editsSharedBytes reports whether a changed line or a new helper has mutable bytes that others can reach.
func (x *comparison) editsSharedBytes() bool {
	isChanged := func(e ast.Expr) bool { return !slices.Contains(x.keptLines(), x.lineOf(e.Pos())) }
	hasShared := func(helper *body) bool { return len(helper.sharedBytes()) > 0 }
	return slices.ContainsFunc(x.after.sharedBytes(), isChanged) || slices.ContainsFunc(x.helpers, hasShared)
}

// sharedBytes returns the expressions that are byte slices or unsafe strings, and not only new memory.
func (b *body) sharedBytes() (found []ast.Expr) {
	for node := range ast.Preorder(b.node) {
		e, _ := node.(ast.Expr)
		t := b.info.Types[e]
		if !t.IsValue() || !isBytes(t.Type) {
			continue
		}
		isShared := func(o origin) bool { return !o.isPrivate() && o.kind != empty && (isByteSlice(t.Type) || o.isCast) }
		if slices.ContainsFunc(b.originsOf(e, 0), isShared) {
			found = append(found, e)
		}
	}
	return found
}

// removedDeepCopies finds calls such as m.Clone() whose argument now goes where their result went. Unlike
// addNewlyBorrowed, it also sees bytes behind a pointer or an interface, and a value that is only written to.
func (x *comparison) removedDeepCopies() (copies []Copy) {
	for _, old := range x.before.flows {
		original := x.before.deeplyCopied(old)
		if original == "" {
			continue
		}
		isOriginal := func(f *flow) bool { return f.sink == old.sink && f.value != nil && textOf(f.value) == original }
		isCopy := func(f *flow) bool { return f.value != nil && textOf(f.value) == textOf(old.value) }
		if len(filter(x.after.flows, isCopy)) >= len(filter(x.before.flows, isCopy)) {
			continue
		}
		originals := filter(x.after.flows, isOriginal)
		isDeleted := old.target != nil && textOf(old.target) == original && x.after.countAssignments(original) < x.before.countAssignments(original)
		if len(originals) > len(filter(x.before.flows, isOriginal)) {
			copies = append(copies, Copy{Function: x.is, Line: x.lineOf(originals[0].value.Pos()), Reason: notBytes})
		} else if isDeleted {
			line, _ := x.placeOf(old.value.Pos())
			copies = append(copies, Copy{Function: x.is, Line: line, Reason: notBytes})
		}
	}
	return slices.CompactFunc(copies, func(a, b Copy) bool { return a.Line == b.Line })
}

func (b *body) countAssignments(target string) int {
	return len(filter(b.flows, func(f *flow) bool { return f.target != nil && textOf(f.target) == target }))
}

// deeplyCopied returns the only argument of a call whose function copies bytes and returns a value of
// that argument's type, unless it is bytes itself. It returns "" for any other flow.
func (b *body) deeplyCopied(f *flow) string {
	call, ok := f.value.(*ast.CallExpr)
	if !ok || b.typeOf(f) == nil || isBytes(b.typeOf(f)) {
		return ""
	}
	arguments := b.argumentsOf(call)
	if len(arguments) != 1 || !types.Identical(b.typeOf(f), b.info.TypeOf(arguments[0])) {
		return ""
	}
	if callee := b.bodyOfCallee(call); callee == nil || callee.countCopies() == 0 {
		return ""
	}
	return textOf(arguments[0])
}

// unexplained returns a copy for each function in which the traces show fewer copies and the source does
// not. A line that is unchanged probably only leads to another, so it counts only if there is no other.
func unexplained(all []*comparison, found []Copy) (copies []Copy) {
	explained := filter(all, func(x *comparison) bool { return len(x.copies) > 0 })
	var unchanged []Copy
	for _, x := range all {
		lines := slices.DeleteFunc(slices.Clone(x.traced), func(l Line) bool { return x.callsAnyAt(l, explained) || x.isUnsharedAt(l) })
		if len(lines) == 0 || slices.ContainsFunc(x.copies, func(c Copy) bool { return !c.IsUnshared }) {
			continue
		}
		c := Copy{Function: x.is, Line: x.placeOfTraced(lines), Reason: "only the trace shows the copy, and its line was not found"}
		if slices.ContainsFunc(lines, func(l Line) bool { return !slices.Contains(x.is.lines(), x.was.textAt(l)) }) {
			copies = append(copies, c)
		} else {
			unchanged = append(unchanged, c)
		}
	}
	if len(found)+len(copies) == 0 && len(unchanged) > 0 {
		return unchanged[:1]
	}
	return copies
}

// isUnsharedAt reports whether a line of the base has a lost copy that [comparison.addLeftOver] accounts for.
func (x *comparison) isUnsharedAt(l Line) bool {
	return slices.ContainsFunc(filter(x.lost, x.before.onlyCopies), func(c copier) bool { return x.before.program.lineOf(c.call.Lparen) == l })
}

// placeOfTraced returns the place of the first call on some lines of the base that the change has edited, and
// else the first line of the function.
func (x *comparison) placeOfTraced(lines []Line) int {
	for _, call := range x.before.calls {
		if line, isGone := x.placeOf(call.Lparen); isGone && slices.Contains(lines, x.before.program.lineOf(call.Lparen)) {
			return line
		}
	}
	return x.lineOf(x.after.node.Pos())
}

// callsAnyAt reports whether a line of the base calls one of some functions.
func (x *comparison) callsAnyAt(l Line, callees []*comparison) bool {
	for _, call := range x.before.calls {
		isCallee := func(callee *comparison) bool { return x.before.isCallOf(call, callee.before) }
		if x.before.program.lineOf(call.Lparen) == l && slices.ContainsFunc(callees, isCallee) {
			return true
		}
	}
	return false
}
