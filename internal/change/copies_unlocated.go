package change

import (
	"slices"
	"strings"
)

// This file finds removed copies that cannot be put back.

const notBytes = "only a byte slice or a string can be watched"

// wasSelfCopy reports whether the change deletes a statement such as b = clone(b) or c.Key = clone(m.Key),
// after which the variable or field keeps the bytes that it had.
func (x *comparison) wasSelfCopy(old *flow) bool {
	if old.target == nil || !x.hasFewerCopies || !isByteSlice(x.before.typeOf(old)) || !x.isCopyGone(old) {
		return false
	}
	if slices.ContainsFunc(x.after.flows, func(f *flow) bool { return f.sink == old.sink }) {
		return false
	}
	isItself := func(o origin) bool { return strings.HasSuffix("."+o.name, "."+old.sink.name) }
	return slices.ContainsFunc(x.before.originsAt(old), func(o origin) bool { return o.kind == copied && slices.ContainsFunc(o.sources, isItself) })
}

// unexplained returns a copy for each function in which the traces show fewer copies and the source does
// not. A line that is unchanged probably only leads to another, so it counts only if there is no other.
func unexplained(all []*comparison, found []Copy) (copies []Copy) {
	hasCopy := func(x *comparison) bool {
		return slices.ContainsFunc(found, func(c Copy) bool { return c.Function == x.is })
	}
	explained := slices.DeleteFunc(slices.Clone(all), func(x *comparison) bool { return !hasCopy(x) })
	var unchanged []Copy
	for _, x := range all {
		lines := slices.DeleteFunc(slices.Clone(x.traced), func(l Line) bool { return x.callsAnyAt(l, explained) })
		if hasCopy(x) || len(lines) == 0 {
			continue
		}
		c := Copy{Function: x.is, Line: x.placeOfTraced(lines), Reason: "the trace shows it, but it could not be located in the source"}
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
