package change

import (
	"go/ast"
	"slices"
)

// This file pairs the copying calls of the two versions of a function, to find the removed ones.

// A copier is a call that copies bytes, in terms that can be compared between the two versions.
type copier struct {
	call    *ast.CallExpr
	sources []origin // empty if they are not known in the terms of the compared function
}

func (c copier) hasTextOf(other copier) bool { return textOf(c.call) == textOf(other.call) }

func (c copier) hasSourceOf(other copier) bool {
	return slices.ContainsFunc(c.sources, func(o origin) bool { return hasName(other.sources, o.name) })
}

func (c copier) hasCalleeOf(other copier) bool {
	return lastName(c.call.Fun) == lastName(other.call.Fun)
}

// makes reports whether an origin is the copy that c makes, or another of the same bytes.
func (c copier) makes(o origin) bool {
	return o.isCopy() && (o.node == c.call || c.hasSourceOf(copier{sources: o.sources}))
}

// copiers returns the calls that copy anything but a constant.
func (b *body) copiers() (all []copier) {
	for _, call := range b.calls {
		if b.isCopyCall(call) && len(b.copiedBy(call)) > 0 || b.makesCopy(call) {
			all = append(all, copier{call: call, sources: b.copiedBy(call)})
		}
	}
	return all
}

// isInGoroutine reports whether a node is in a function literal that a go statement starts.
func (b *body) isInGoroutine(n ast.Node) bool {
	for node := range ast.Preorder(b.node) {
		if start, ok := node.(*ast.GoStmt); ok && contains(start.Call.Fun, n.Pos()) {
			return true
		}
	}
	return false
}

// lostCopiers returns the copying calls of the base that have no counterpart in the working tree.
func (x *comparison) lostCopiers() []copier {
	before, after := x.before.copiers(), x.after.copiers()
	if len(x.unpaired(before, slices.Clone(after))) == 0 { // reading the callees takes most of the time
		return nil
	}
	return x.unpaired(before, append(after, x.delegatedCopiers()...))
}

// unpaired returns the copiers of the base that are left when each of the present ones has taken one. The
// closest matches are paired first, so that a new copy of something else does not hide a lost one.
// It modifies present.
func (x *comparison) unpaired(lost, present []copier) []copier {
	isOnKeptLine := func(old, c copier) bool {
		_, isGone := x.placeOf(old.call.Pos())
		return !isGone && old.hasTextOf(c)
	}
	for _, isSame := range []func(old, c copier) bool{isOnKeptLine, copier.hasTextOf, copier.hasSourceOf, copier.hasCalleeOf} {
		var left []copier
		for _, old := range lost {
			// A copy that has moved into a goroutine comes too late.
			takesIt := func(c copier) bool {
				return isSame(old, c) && (x.before.isInGoroutine(old.call) || !x.after.isInGoroutine(c.call))
			}
			if i := slices.IndexFunc(present, takesIt); i >= 0 {
				present = slices.Delete(present, i, i+1)
			} else {
				left = append(left, old)
			}
		}
		lost = left
	}
	return lost
}

// delegatedCopiers returns the calls into which a copy may have moved: calls that now copy an argument, and
// the copying calls in new helpers.
func (x *comparison) delegatedCopiers() (delegated []copier) {
	for _, f := range x.added {
		if f.call != nil && !x.after.isCopyCall(f.call) && x.after.isOnlyCopiedByCallee(f) {
			delegated = append(delegated, copier{call: f.call, sources: x.after.originsAt(f)})
		}
	}
	for _, helper := range x.helpers {
		for _, c := range helper.copiers() {
			delegated = append(delegated, copier{call: c.call})
		}
	}
	return delegated
}

// hasLostCopy reports whether a flow of the base has a copy that the function no longer makes.
func (x *comparison) hasLostCopy(old *flow) bool {
	return slices.ContainsFunc(x.lost, func(c copier) bool { return slices.ContainsFunc(x.before.originsAt(old), c.makes) })
}

// unlocatedCopiers returns the lost ones that no flow of the working tree stands for so far.
func (x *comparison) unlocatedCopiers() []copier {
	return filter(x.lost, func(c copier) bool {
		isLocated := func(o origin) bool { return c.makes(o) && slices.Contains(x.losses, o.node) }
		hasIt := func(old *flow) bool { return slices.ContainsFunc(x.before.originsAt(old), isLocated) }
		return !slices.Contains(x.losses, ast.Node(c.call)) && !slices.ContainsFunc(x.gone, hasIt)
	})
}

// copierOfSameBytes returns the nearest call, among some of the base, that copied the bytes which a flow has itself.
func (x *comparison) copierOfSameBytes(f *flow, candidates []copier) *ast.CallExpr {
	same := filter(candidates, func(c copier) bool {
		return slices.ContainsFunc(x.after.originsAt(f), func(is origin) bool {
			passesOn := is.kind == unknown && c.hasSourceOf(copier{sources: is.sources})
			return (hasName(c.sources, is.name) || passesOn) && x.canChange(f, is)
		})
	})
	if len(same) == 0 {
		return nil
	}
	return slices.MinFunc(same, func(a, b copier) int { return x.distance(a.call, f) - x.distance(b.call, f) }).call
}
