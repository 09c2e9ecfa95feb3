package sharing

import (
	"cmp"
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file tells a run where to look when a copy is gone and no rule applies. That is usually harmless, so it
// asks no question by itself. But the source does not show every refill, and a callee may break a convention:
//
//	old := bytes.Clone(row())  =>  old := row()
//	store("b")                     store("b")
//	return string(old)             return string(old)

// addWatches finds the expressions that stand where the base copied the same bytes.
func (x *comparison) addWatches() {
	if x.after.countCopies() >= x.before.countCopies() {
		return
	}
	for _, old := range x.before.graphs {
		for _, e := range x.before.ownCopies(old) {
			line := x.before.lineOf(e.at)
			if line == 0 {
				continue
			}
			first, end, isGone := x.Replacement(line)
			if !isGone {
				continue
			}
			name, origin := x.before.nameOf(old, e.to), old.originOf(e.to)
			for _, g := range x.after.graphs {
				x.watchLines(g, first, end, func(p *place) bool {
					if origin != private {
						return g.originOf(p) == origin
					}
					return p.kind == own && x.after.nameOf(g, p) == name
				})
			}
		}
	}
}

// watchLines watches the outermost expressions that are the source of a removed copy, on the lines from first
// up to end. If there are no such lines, because the copy was only deleted, it takes the next line that has one.
func (x *comparison) watchLines(g *graph, first, end int, isSource func(*place) bool) {
	mentions := x.after.mentionsOf(g, first, isSource)
	if first == end {
		mentions = slices.DeleteFunc(mentions, func(m *ssa.DebugRef) bool {
			return !x.IsNew(x.after.lineOf(m)) && !x.before.hadOwnBytesIn(m.Expr)
		})
		if len(mentions) > 0 {
			end = x.after.lineOf(mentions[0]) + 1
		}
	}
	for _, mention := range slices.Backward(mentions) { // an expression is mentioned after its parts
		if x.after.lineOf(mention) < end && !x.wasSharedBefore(mention) {
			x.watch(g, mention, isSource)
		}
	}
}

// hadOwnBytesIn reports whether a version has an expression like e that refers to new memory, as b does after
// b = bytes.Clone(b).
func (v *version) hadOwnBytesIn(e ast.Expr) bool {
	for _, g := range v.graphs {
		for _, m := range g.mentions() {
			isOwn := slices.ContainsFunc(g.of(m.X), func(p *place) bool { return p.kind == own && p.isBytes })
			if isOwn && types.ExprString(m.Expr) == types.ExprString(e) {
				return true
			}
		}
	}
	return false
}

// wasSharedBefore reports whether a mention leads to a sink that the base gave the same bytes. A copy there
// would blame the change for an old fault, or hide a buffer from the call that fills it.
func (x *comparison) wasSharedBefore(mention *ssa.DebugRef) bool {
	for _, w := range x.after.flows {
		isShared := w.kind() == argument || (!w.kind().isAction() && w.origin != private)
		if isShared && !x.rose(w.fact) && slices.Contains(x.after.steps(w), ssa.Instruction(mention)) {
			return true
		}
	}
	return false
}

// ownCopies returns the edges of the copies in a function, without those of the callees that are searched too.
func (v *version) ownCopies(g *graph) (edges []*edge) {
	for _, e := range g.marked(copied) {
		if !v.program.isSearchedItself(e.at) {
			edges = append(edges, e)
		}
	}
	return edges
}

// countCopies counts the calls and conversions that copy, whatever their source is.
func (v *version) countCopies() int {
	copying := make(map[ssa.Instruction]bool)
	for _, g := range v.graphs {
		for _, e := range v.ownCopies(g) {
			copying[e.at] = true
		}
	}
	return len(copying)
}

// mentionsOf returns the mentions of the source of a copy, from some line on, for which a copy can stand.
func (v *version) mentionsOf(g *graph, from int, isSource func(*place) bool) (found []*ssa.DebugRef) {
	for _, m := range g.mentions() {
		if v.lineOf(m) < from || !slices.ContainsFunc(g.of(m.X), isSource) {
			continue
		}
		if _, ok := v.valueAt(m); ok && v.isHandedOn(g, m) {
			found = append(found, m)
		}
	}
	slices.SortStableFunc(found, func(a, b *ssa.DebugRef) int { return cmp.Compare(v.lineOf(a), v.lineOf(b)) })
	return found
}

// isHandedOn reports whether a copy can take the place of a mention. It cannot where the bytes are filled, and
// it need not where only their length or one element is read.
func (v *version) isHandedOn(g *graph, mention *ssa.DebugRef) bool {
	bytes := g.of(mention.X)
	call, isArgument := v.parent(mention.Expr).(*ast.CallExpr)
	for _, e := range slices.Concat(g.marked(written), g.marked(refilled)) {
		fillsArgument := isArgument && e.at.Pos() == call.Lparen // copy(b, x)
		result, _ := e.at.(ssa.Value)
		fillsResult := result == mention.X && g.isHanded(e.at, e.to) // append(b, x...)
		if (fillsArgument || fillsResult) && slices.Contains(bytes, e.to) {
			return false
		}
	}
	switch v.parent(mention.Expr).(type) {
	case *ast.IndexExpr, *ast.SliceExpr, *ast.BinaryExpr:
		return false
	case *ast.CallExpr:
		if name := types.ExprString(call.Fun); name == "len" || name == "cap" {
			return false
		}
		// A call that gets the same bytes twice works in place, as XORKeyStream(b, b) does.
		for _, other := range g.mentions() {
			isSame := slices.ContainsFunc(g.of(other.X), func(p *place) bool { return slices.Contains(bytes, p) })
			if isSame && other.Expr != mention.Expr && v.parent(other.Expr) == call && isBytes(other.X.Type()) {
				return false
			}
		}
	}
	return true
}

// watch adds a mention to the finding of its line, to one about the same bytes that has no value, or else to
// a new one.
func (x *comparison) watch(g *graph, mention *ssa.DebugRef, isSource func(*place) bool) {
	bytes, line := g.of(mention.X)[slices.IndexFunc(g.of(mention.X), isSource)], x.after.lineOf(mention)
	value, _ := x.after.valueAt(mention)
	values, origin := []Value{value}, x.after.nameOf(g, bytes)
	if slices.ContainsFunc(x.findings, func(f Finding) bool { return f.watchesAny(values) }) {
		return
	}
	review := IfKeptOrWritten
	if bytes.kind == own || !bytes.isBytes {
		review = Never
	}
	for i := range x.findings {
		f := &x.findings[i]
		coversLine := f.Line == line && f.Review != UnlessOnlyRead
		needsValue := f.Origin == origin && len(f.Values) == 0
		if coversLine || needsValue {
			f.Review = min(f.Review, review)
			f.addValues(values, false)
			return
		}
	}
	whose, question := x.after.ownerOf(g, bytes)
	f := Finding{Function: x.After, Line: line, Origin: origin, Review: review, Values: values}
	f.clause, f.Question = "no longer copies "+whose, question
	x.findings = append(x.findings, f)
}
