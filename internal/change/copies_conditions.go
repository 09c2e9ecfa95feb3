package change

import (
	"go/ast"
	"slices"
)

// This file finds copies that stay in the source, and that a changed condition may skip.

// addSkipped records each flow that hands on bytes of which its sink otherwise gets a copy, if a new
// condition decides between the two.
func (x *comparison) addSkipped() {
	copiers := x.before.copiers()
	for _, f := range x.after.flowsOfBytes() {
		old := x.copierOfSameBytes(f, copiers)
		if old == nil {
			continue
		}
		condition := x.newConditionFor(f)
		if condition == nil || !f.sink.keeps() && !x.after.mayBeKeptByCallee(f) {
			continue
		}
		if slices.Contains(x.added, f) {
			x.add(f, loss{node: old})
			continue
		}
		// The base shared these bytes too at times, so a use after their end would not prove a new fault.
		line := x.lineOf(condition.Pos())
		if !x.hasCopyAt(line) {
			x.copies = append(x.copies, Copy{Function: x.is, Line: line, Reason: "the copy stays, under a changed condition"})
		}
	}
}

// newConditionFor returns a condition that the base lacks, and that governs either a flow or a copy of
// its bytes for the same sink, but not both. It returns nil if there is none.
func (x *comparison) newConditionFor(f *flow) ast.Expr {
	uncopied := copier{sources: x.after.originsAt(f)}
	oldBranches, branches := x.before.branches(), x.after.branches()
	for _, other := range filter(x.after.flowsOfBytes(), func(other *flow) bool { return other.sink == f.sink }) {
		for _, copied := range filter(x.after.originsAt(other), uncopied.makes) {
			for _, b := range branches {
				isOld := func(old branch) bool { return textOf(old.condition) == textOf(b.condition) }
				isDeciding := contains(b.body, f.value.Pos()) != contains(b.body, copied.node.Pos())
				if isDeciding && !slices.ContainsFunc(oldBranches, isOld) {
					return b.condition
				}
			}
		}
	}
	return nil
}

// A branch is code that a condition selects.
type branch struct {
	condition ast.Expr
	body      ast.Node // nil for a missing else
}

func (b *body) branches() (all []branch) {
	for node := range ast.Preorder(b.node) {
		switch node := node.(type) {
		case *ast.IfStmt:
			all = append(all, branch{node.Cond, node.Body}, branch{node.Cond, node.Else})
		case *ast.CaseClause:
			for _, value := range node.List {
				all = append(all, branch{value, node})
			}
		}
	}
	return all
}
