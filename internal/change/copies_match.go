package change

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
)

// This file sets aside the flows that both versions of a function have.

// sortFlows sorts the flows of bytes into kept, gone and added.
func (x *comparison) sortFlows() {
	before, after := x.before.flowsOfBytes(), x.after.flowsOfBytes()
	x.gone = slices.Clone(before)
	for _, f := range after {
		signature := x.after.signatureOf(f)
		equal := filter(x.gone, func(old *flow) bool {
			return old.sink == f.sink && x.before.calleeNameOf(old) == x.after.calleeNameOf(f) && x.before.signatureOf(old) == signature
		})
		if len(equal) > 0 {
			distance := func(old *flow) int {
				difference := rankAtSink(old, before) - rankAtSink(f, after)
				return max(difference, -difference)
			}
			nearest := slices.MinFunc(equal, func(a, b *flow) int { return distance(a) - distance(b) })
			x.kept = append(x.kept, nearest)
			x.gone = filter(x.gone, func(old *flow) bool { return old != nearest })
		} else if x.after.canLose(f) {
			x.added = append(x.added, f)
		}
	}
}

// rankAtSink returns how many of some flows go to the same sink before f.
func rankAtSink(f *flow, all []*flow) (rank int) {
	for _, other := range all[:slices.Index(all, f)] {
		if other.sink == f.sink {
			rank++
		}
	}
	return rank
}

// canLose reports whether a flow may be the place of a removed copy. One of several results that the header of
// a statement assigns is left to the places where the variable is used.
func (b *body) canLose(f *flow) bool {
	isInHeader := b.isOneOfSeveral(f) && f.sink.kind == toVariable && !f.isStatement
	isInCall := f.block != nil // and not in the value of a global variable
	return isInCall && !isInHeader && f.sink.name != "_" && !b.isStoredBack(f)
}

func (b *body) flowsOfBytes() []*flow {
	return slices.DeleteFunc(slices.Clone(b.flows), func(f *flow) bool {
		return f.value == nil || !isBytes(b.typeOf(f)) || len(b.originsAt(f)) == 0
	})
}

func (b *body) signatureOf(f *flow) string {
	var parts []string
	for _, o := range b.originsAt(f) {
		parts = append(parts, fmt.Sprint(o.isPrivate(), o.name))
	}
	slices.Sort(parts)
	return strings.Join(parts, "\n")
}

// originsAt returns the origins of a flow that have content. Memory from outside of a loop is shared by
// its iterations, unless a return ends them.
func (b *body) originsAt(f *flow) (origins []origin) {
	for _, o := range b.originsOfFlow(f) {
		isRepeated := f.loop != nil && f.sink.keeps() && f.sink.kind != toResult
		if o.isPrivate() && o.name != restored && isRepeated && !contains(f.loop, o.node.Pos()) {
			o.kind = shared
		}
		if o.kind != empty {
			origins = append(origins, o)
		}
	}
	return origins
}

// isStoredBack reports whether a flow gives a field its own buffer again, as e.b = append(e.b[:0], x) does.
// The holders of those bytes are where they go from there.
func (b *body) isStoredBack(f *flow) bool {
	if f.target == nil || f.sink.kind != toMemory {
		return false
	}
	buffer := f.value
	for {
		call, isCall := unsliced(buffer).(*ast.CallExpr)
		if !isCall || len(call.Args) == 0 {
			break
		}
		buffer = call.Args[0]
	}
	return textOf(unsliced(buffer)) == textOf(f.target)
}
