package change

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file finds removed copies that cannot be put back.

const notBytes = "only a byte slice or a string can be watched"

// addDeletedStores records each lost copy that the base stored in a place to which nothing new goes, as with
// c.Key = clone(m.Key). Whoever reads that place now gets other bytes.
func (x *comparison) addDeletedStores() {
	unlocated := x.unlocatedCopiers()
	for _, old := range x.gone {
		isLost := slices.ContainsFunc(unlocated, func(c copier) bool { return slices.ContainsFunc(x.before.originsAt(old), c.makes) })
		isStore := old.target != nil && old.sink.keeps() && isByteSlice(x.before.typeOf(old))
		isReplaced := slices.ContainsFunc(x.added, func(f *flow) bool { return f.sink == old.sink })
		if isLost && isStore && !isReplaced && len(x.copies) < len(x.lost) {
			line, _ := x.placeOf(old.value.Pos())
			x.copies = append(x.copies, Copy{Function: x.is, Line: line, Reason: "the statement that copied them is gone"})
		}
	}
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
	return slices.ContainsFunc(x.lostAllocations(), func(c copier) bool { return x.before.program.lineOf(c.call.Lparen) == l })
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
