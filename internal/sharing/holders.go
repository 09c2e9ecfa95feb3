package sharing

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file finds the bytes that a function makes and gives to several holders. They are nobody else's, so their
// origin stays private, but each holder sees what the others do to them:
//
//	p := make([]byte, n)
//	a <- p
//	b <- p

// markSeveralHolders sets hasOtherHolder in the flows of one function.
func markSeveralHolders(flows []flow) {
	byBytes := make(map[*place][]flow)
	for _, w := range flows {
		byBytes[w.bytes()] = append(byBytes[w.bytes()], w)
	}
	for i, w := range flows {
		flows[i].hasOtherHolder = w.origin == private && slices.ContainsFunc(byBytes[w.bytes()], w.isHeldWith)
	}
}

// isHeldWith reports whether one run can give the same new bytes to the sinks of two flows.
func (w flow) isHeldWith(other flow) bool {
	if w.bytes() != other.bytes() || w.isText() || other.isText() {
		return false
	}
	if w.kind().isAction() || other.kind().isAction() || w.fillsFor(other) || other.fillsFor(w) {
		return false
	}
	g, born := w.graph, w.bytes().root().born
	// The holders are where the paths part.
	for i := range min(len(w.path), len(other.path)) {
		a, b := w.path[i], other.path[i]
		switch {
		case a == b:
		case a.at == b.at: // all buffers that a callee makes are one place, and a select sends only once
			_, isChoice := a.at.(*ssa.Select)
			return a.from != b.from && a.at != born && !isChoice
		case a.from == b.from && a.from.kind.isMemory() && !a.from.isElement(): // one variable, set twice
			return false
		default:
			return g.reachesWithout(a.at, b.at, born) || g.reachesWithout(b.at, a.at, born)
		}
	}
	return false
}

// fillsFor reports whether a flow is a call that gets a buffer before another flow does, and before the buffer
// has any content. Such a call is there to fill it:
//
//	p := make([]byte, n)
//	codec.Encode(p)
//	return p
func (w flow) fillsFor(other flow) bool {
	g, born := w.graph, w.bytes().root().born
	if w.kind() != argument || g.reachesWithout(other.at(), w.at(), born) {
		return false
	}
	switch born.(type) {
	case *ssa.MakeSlice, *ssa.Alloc:
	default: // a call or a conversion has given it content
		return false
	}
	for _, root := range g.roots {
		if root.kind != written && root.kind != argument {
			continue
		}
		for _, earlier := range root.edgesTo(w.bytes()) {
			if g.reachesWithout(earlier.at, w.at(), born) {
				return false
			}
		}
	}
	return true
}

// isText reports whether the new bytes of a flow are a string, which no holder can change.
func (w flow) isText() bool {
	made, isValue := w.bytes().root().born.(ssa.Value)
	field := w.path[len(w.path)-1].from.field
	return (isValue && isString(made.Type())) || (field != nil && isString(field.Type()))
}

// valuesOfOtherHolders returns the expressions that give the bytes of a flow to their other holders. A run sees
// the effect of one holder's write on another only if both have a copy.
func (x *comparison) valuesOfOtherHolders(w flow) (values []Value) {
	mine, _ := x.after.handOver(w)
	for _, other := range x.after.flows {
		// A copy would blame the change for holders that shared the bytes before.
		if !w.isHeldWith(other) || x.before.tally[fact{severalHolders, other.sink}] > 0 {
			continue
		}
		theirs, value := x.after.handOver(other)
		if mine == nil || theirs == nil || x.after.mayFillAfter(theirs, w) {
			continue
		}
		// A write ends the whole of another copy, so a holder of another part of the buffer gets none.
		if mine.X == theirs.X || types.ExprString(mine.Expr) == types.ExprString(theirs.Expr) {
			values = append(values, value)
		}
	}
	return values
}

// handOver returns the mention of the bytes that is nearest to the sink of a flow and can be copied, or nil.
func (v *version) handOver(w flow) (*ssa.DebugRef, Value) {
	for _, step := range v.steps(w) {
		if mention, ok := step.(*ssa.DebugRef); ok && slices.Contains(w.graph.of(mention.X), w.bytes()) {
			if value, ok := v.valueAt(mention); ok {
				return mention, value
			}
		}
	}
	return nil, Value{}
}

// mayFillAfter reports whether the function may still fill the bytes of a flow after a mention. A copy at the
// mention would miss that content.
func (v *version) mayFillAfter(mention *ssa.DebugRef, w flow) bool {
	return slices.ContainsFunc(v.flows, func(later flow) bool {
		mayFill := later.kind() == written || later.kind() == argument
		return mayFill && later.bytes() == w.bytes() && w.graph.reachesWithout(mention, later.at(), w.bytes().root().born)
	})
}
