package sharing

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file finds the bytes that a function allocates and gives to several holders, that is, places that refer to
// them. The bytes came from nobody else, so their origin stays private, but each holder sees the others' writes:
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
		flows[i].hasOtherHolder = w.origin == private && slices.ContainsFunc(byBytes[w.bytes()], w.sharesBytesWith)
	}
}

// sharesBytesWith reports whether one call can give the same new bytes to the sinks of both w and other.
func (w flow) sharesBytesWith(other flow) bool {
	if w.bytes() != other.bytes() || w.isStringData() || other.isStringData() {
		return false
	}
	if w.kind().isAction() || other.kind().isAction() || w.fillsBufferFor(other) || other.fillsBufferFor(w) {
		return false
	}
	g := w.graph
	producer := w.bytes().root().producer
	// The holders are at the first edges in which the two paths differ.
	for i := range min(len(w.path), len(other.path)) {
		a, b := w.path[i], other.path[i]
		switch {
		case a == b:
		case a.at == b.at: // all buffers that a callee makes are one place, and a select sends only once
			_, isSelect := a.at.(*ssa.Select)
			return a.from != b.from && a.at != producer && !isSelect
		case a.from == b.from && a.from.kind.isMemory() && !a.from.isElement(): // one variable, set twice
			return false
		default:
			return g.reachesWithout(a.at, b.at, producer) || g.reachesWithout(b.at, a.at, producer)
		}
	}
	return false
}

// fillsBufferFor reports whether w passes a buffer to a call before the buffer has any content, and before the sink
// of other gets it. Such a call is there to fill the buffer:
//
//	p := make([]byte, n)
//	codec.Encode(p)
//	return p
func (w flow) fillsBufferFor(other flow) bool {
	g := w.graph
	producer := w.bytes().root().producer
	if w.kind() != argument || g.reachesWithout(other.at(), w.at(), producer) {
		return false
	}
	switch producer.(type) {
	case *ssa.MakeSlice, *ssa.Alloc:
	default: // a call or a conversion has produced the buffer with content
		return false
	}
	for _, root := range g.roots {
		if root.kind != written && root.kind != argument {
			continue
		}
		for _, earlier := range root.edgesTo(w.bytes()) {
			if g.reachesWithout(earlier.at, w.at(), producer) {
				return false
			}
		}
	}
	return true
}

// isStringData reports whether the new bytes of a flow are a string, which no holder can change.
func (w flow) isStringData() bool {
	made, isValue := w.bytes().root().producer.(ssa.Value)
	field := w.path[len(w.path)-1].from.field
	return (isValue && isString(made.Type())) || (field != nil && isString(field.Type()))
}

// valuesOfOtherHolders returns the expressions that give the bytes of a flow to their other holders. A run sees
// the effect of one holder's write on another only if a copy is put back for both.
func (x *comparison) valuesOfOtherHolders(w flow) (values []Value) {
	mention, _ := x.after.mentionNearestSink(w)
	for _, other := range x.after.flows {
		// A copy would blame the change for holders that shared the bytes before.
		if !w.sharesBytesWith(other) || x.before.tally[fact{severalHolders, other.sink}] > 0 {
			continue
		}
		otherMention, value := x.after.mentionNearestSink(other)
		if mention == nil || otherMention == nil || x.after.mayFillAfter(otherMention, w) {
			continue
		}
		// In a run, a write through one copy invalidates the whole of another. So no copy is put back for the
		// holder of a different part of the buffer.
		if mention.X == otherMention.X || types.ExprString(mention.Expr) == types.ExprString(otherMention.Expr) {
			values = append(values, value)
		}
	}
	return values
}

// mentionNearestSink returns the mention of the bytes that is nearest to the sink of a flow and can be copied, or
// nil. A mention is an [ssa.DebugRef], which ties a value to an expression in the source.
func (v *version) mentionNearestSink(w flow) (*ssa.DebugRef, Value) {
	for _, step := range v.steps(w) {
		if mention, ok := step.(*ssa.DebugRef); ok && slices.Contains(w.graph.pointsTo(mention.X), w.bytes()) {
			if value, ok := v.copyableValue(mention); ok {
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
		return mayFill && later.bytes() == w.bytes() &&
			w.graph.reachesWithout(mention, later.at(), w.bytes().root().producer)
	})
}
