package change

import (
	"go/ast"
	"go/token"
	"slices"
)

// A comparison finds the removed copies of one function. It first sets aside the flows that both versions
// have, with the same sink and the same origins, and then looks for a copy that each new flow has lost.
type comparison struct {
	was, is       *Function
	before, after *body
	newFunctions  []*body // the other functions of the package that the base lacks
	helpers       []*body // the newFunctions that this function calls transitively

	traced []Line // the lines of the base's version with fewer copies in the traces

	kept, gone []*flow  // of the base: those that the working tree has too, and the others
	added      []*flow  // of the working tree: those that the base lacks
	lines      []int    // the result of keptLines
	lost       []copier // the result of lostCopiers

	copies []Copy
	losses []ast.Node // for each of the located copies, its place in the base
}

// A loss is the copy or allocation of the base that a flow of the working tree lacks.
type loss struct {
	node    ast.Node
	isReuse bool
}

func (x *comparison) removedCopies() []Copy {
	x.sortFlows()
	x.lost = x.lostCopiers()
	for _, f := range x.added {
		if lost, ok := x.lossAtSink(f); ok {
			x.add(f, lost)
		}
	}
	// Only a copy that no sink accounts for is looked for at other sinks, where the bytes may merely be filled.
	unlocated := x.unlocatedCopiers()
	for _, f := range x.added {
		if call := x.copierOfSameBytes(f, unlocated); call != nil && x.after.isHandedOn(f) {
			x.add(f, loss{node: call})
		}
	}
	for _, f := range x.added {
		if call := x.calleeThatCopied(f); call != nil {
			x.add(f, loss{node: call})
		}
	}
	x.addSkipped()
	x.copies = append(x.copies, x.removedDeepCopies()...)
	x.addNewlyBorrowed()
	x.addLeftOver()
	return x.copies
}

// add records a flow as a value of the copy that it has lost.
func (x *comparison) add(f *flow, lost loss) {
	x.after.restore(f)
	if !slices.Contains(x.losses, lost.node) {
		x.losses = append(x.losses, lost.node)
		x.copies = append(x.copies, Copy{Function: x.is, Line: x.lineFor(f, lost.node), IsReuse: lost.isReuse})
	}
	c := &x.copies[slices.Index(x.losses, lost.node)]
	if x.isFilledLater(f, lost) {
		c.Reason = "the slice is now taken before its buffer is filled, so the copy cannot be put back"
	} else {
		x.addValue(c, f)
	}
}

func (x *comparison) hasCopyAt(line int) bool {
	return slices.ContainsFunc(x.copies, func(c Copy) bool { return c.Line == line })
}

// restore gives a flow its copy back, so that the places to which the value goes from there have lost nothing.
func (b *body) restore(f *flow) {
	b.restored[f] = true
	clear(b.known)
}

// addValue adds the value of a flow to a copy, or else the reason why it cannot be watched.
func (x *comparison) addValue(c *Copy, f *flow) {
	switch {
	case !isBytes(x.after.typeOf(f)):
		c.Reason = notBytes
	case !x.after.isOneOfSeveral(f):
		c.Values = append(c.Values, Value{Start: x.offsetOf(f.value.Pos()), End: x.offsetOf(f.value.End())})
	case f.isStatement && f.sink.kind == toVariable:
		c.Values = append(c.Values, Value{x.offsetOf(f.target.Pos()), x.offsetOf(f.target.End()), x.offsetOf(f.end)})
	default:
		c.Reason = "they are one of several results of a call, and in no variable"
	}
}

func (x *comparison) offsetOf(at token.Pos) int { return x.after.program.positions.File(at).Offset(at) }

// lossAtSink compares a flow with those that the base has to the same sink.
func (x *comparison) lossAtSink(f *flow) (loss, bool) {
	if x.hasMovedIntoHelper(f) {
		return loss{}, false
	}
	hasSink := func(old *flow) bool { return old.sink == f.sink }
	gone, kept := filter(x.gone, hasSink), filter(x.kept, hasSink)
	candidates := gone
	if f.sink.keeps() { // a new path may go around a copy that stays
		candidates = slices.Concat(gone, kept)
	}
	if node := x.copyOfSameBytes(f, candidates); node != nil {
		return loss{node: node}, true
	}
	own := filter(gone, x.before.hasOwnBytes)
	if len(own) > len(filter(filter(x.added, hasSink), x.after.hasNewMemory)) {
		return x.privateBytes(f, own)
	}
	if f.sink.kind == toResult && len(gone) == 0 && len(filter(kept, x.before.hasOwnBytes)) == len(kept) {
		return x.privateBytes(f, kept) // a new path around the allocation
	}
	return loss{}, false
}

// hasMovedIntoHelper reports whether a flow is the result of a call that stands for several branches of the base:
// it is new memory on some path, and shares only what those did.
func (x *comparison) hasMovedIntoHelper(f *flow) bool {
	branches := filter(x.gone, func(old *flow) bool { return old.sink == f.sink })
	isNewlyShared := func(is origin) bool {
		hadIt := func(old *flow) bool { return slices.ContainsFunc(x.before.originsAt(old), is.isSameMemory) }
		return !is.isPrivate() && !slices.ContainsFunc(branches, hadIt)
	}
	_, isCall := f.value.(*ast.CallExpr)
	origins := x.after.originsAt(f)
	return isCall && len(branches) > 1 && slices.ContainsFunc(origins, origin.isPrivate) && !slices.ContainsFunc(origins, isNewlyShared)
}

// isHandedOn reports whether a flow takes bytes out of the function, and not to a callee that only copies them.
func (b *body) isHandedOn(f *flow) bool {
	isLocal := f.sink.kind == toVariable || f.sink.kind == toAppend
	return !isLocal && !b.isOnlyCopiedByCallee(f)
}

// calleeThatCopied returns the call of the base that copied the bytes which a flow now hands on without a copy.
func (x *comparison) calleeThatCopied(f *flow) *ast.CallExpr {
	if x.after.restored[f] || slices.ContainsFunc(x.after.originsAt(f), origin.isPrivate) {
		return nil
	}
	signature := x.after.signatureOf(f)
	byDistance := func(a, b *flow) int { return x.distance(a.value, f) - x.distance(b.value, f) }
	for _, old := range slices.SortedStableFunc(slices.Values(x.gone), byDistance) {
		if old.call == nil || x.before.signatureOf(old) != signature || x.isStillCalled(old) || !x.before.isOnlyCopiedByCallee(old) {
			continue
		}
		if isByteSlice(x.after.typeOf(f)) && x.after.isHandedOn(f) && (f.sink.keeps() || x.after.mayBeKeptByCallee(f)) {
			return old.call
		}
	}
	return nil
}

// isStillCalled reports whether the function to which a flow of the base went gets other bytes now, or the same
// call reaches another function.
func (x *comparison) isStillCalled(old *flow) bool {
	return slices.ContainsFunc(x.added, func(f *flow) bool {
		return f.call != nil && (x.after.calleeNameOf(f) == x.before.calleeNameOf(old) || textOf(f.call) == textOf(old.call))
	})
}

// copyOfSameBytes returns the copy that one of some flows of the base had of the bytes that f now has.
func (x *comparison) copyOfSameBytes(f *flow, candidates []*flow) ast.Node {
	origins := x.after.originsAt(f)
	for _, old := range candidates {
		oldOrigins := x.before.originsAt(old)
		for _, was := range filter(oldOrigins, origin.isCopy) {
			for _, is := range origins {
				passesOn := is.kind == unknown && slices.ContainsFunc(is.sources, func(o origin) bool { return was.hasSource(o.name) })
				isSameBytes := was.hasSource(is.name) || passesOn && slices.Contains(x.gone, old)
				isAsBefore := hasName(oldOrigins, is.name) && (is.kind == unknown || hasName(origins, was.name))
				clonedString := was.copiesString && isString(x.before.typeOf(old)) // which may be an unsafe one
				if isSameBytes && !isAsBefore && (x.canChange(f, is) || clonedString) {
					return was.node
				}
			}
		}
	}
	return nil
}

// canChange reports whether the bytes of a flow from an origin may be overwritten.
func (x *comparison) canChange(f *flow, o origin) bool {
	return isByteSlice(x.after.typeOf(f)) || o.isCast
}

// hasOwnBytes reports whether a flow always has new memory or a copy.
func (b *body) hasOwnBytes(f *flow) bool {
	return !slices.ContainsFunc(b.originsAt(f), func(o origin) bool { return !o.isPrivate() && !o.isCopy() })
}

// hasNewMemory reports whether a flow always has memory that this call has allocated.
func (b *body) hasNewMemory(f *flow) bool {
	return !slices.ContainsFunc(b.originsAt(f), func(o origin) bool { return !o.isPrivate() })
}

// privateBytes reports whether a flow has memory that others can reach, where some flows of the base had their own.
func (x *comparison) privateBytes(f *flow, own []*flow) (loss, bool) {
	var was []origin
	for _, old := range own {
		was = append(was, x.before.originsAt(old)...)
	}
	copies, private := filter(was, origin.isCopy), filter(was, origin.isPrivate)
	for _, is := range x.after.originsAt(f) {
		isGivenBack := is.parameter > 0 && is.path == "" && f.sink.kind == toResult // as by a function that appends
		switch {
		case len(was) == 0 || is.isPrivate() || !x.canChange(f, is):
		case is.kind == shared && len(copies) > 0 && x.hasLostCopy(own[0]):
			return loss{node: copies[0].node}, true
		case len(private) == len(was) && !isGivenBack && (f.sink.keeps() || x.isPassedOn(f, own)):
			return loss{node: private[0].node, isReuse: true}, true
		}
	}
	return loss{}, false
}

// isPassedOn reports whether a flow gives a full buffer to a function that may keep it, as some flows of the base did.
func (x *comparison) isPassedOn(f *flow, own []*flow) bool {
	wasPassedOn := func(old *flow) bool { return x.before.mayBeKeptByCallee(old) && !x.before.isBlank(old) }
	return slices.ContainsFunc(own, wasPassedOn) && !x.after.isReleasedByCallee(f)
}

// isFilledLater reports whether a call that is given the buffer has moved from before the copy to after f.
func (x *comparison) isFilledLater(f *flow, lost loss) bool {
	buffer := textOf(unsliced(f.value))
	for _, call := range x.after.calls {
		isGiven := slices.ContainsFunc(call.Args, func(e ast.Expr) bool { return textOf(unsliced(e)) == buffer })
		earlierBefore, laterBefore := x.before.countCalls(textOf(call), lost.node.Pos())
		earlierAfter, laterAfter := x.after.countCalls(textOf(call), f.value.Pos())
		if isGiven && !lost.isReuse && earlierAfter < earlierBefore && laterAfter > laterBefore {
			return true
		}
	}
	return false
}

// countCalls returns how many calls with a text end before a position, and how many begin after it.
func (b *body) countCalls(text string, at token.Pos) (earlier, later int) {
	for _, call := range b.calls {
		switch {
		case textOf(call) != text:
		case call.End() <= at:
			earlier++
		case call.Pos() > at:
			later++
		}
	}
	return earlier, later
}

func hasName(origins []origin, name string) bool {
	return slices.ContainsFunc(origins, func(o origin) bool { return o.name == name })
}

func filter[T any](all []T, isWanted func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !isWanted(x) })
}
