package sharing

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file handles a removed clone of a string. Nobody can change a string, so no rule in rules.go applies. But a
// substring keeps all of its string alive, and a clone is there to prevent that:
//
//	seen[strings.Clone(line[:n])] = true  =>  seen[line[:n]] = true
//
// A run seldom shows the effect, because most benchmarks repeat one input. So the source alone gives the finding. The
// clone's former argument is watched all the same, so that package alias can compare the live heap.

// addLostClones adds a finding for each clone that the change has deleted, if the function now has fewer of them.
func (x *comparison) addLostClones() {
	clones := x.before.keptClones()
	if len(x.after.keptClones()) >= len(clones) {
		return
	}
	for _, clone := range clones {
		line := x.before.lineOf(clone)
		first, end, isGone := x.Replacement(line)
		if !isGone {
			continue
		}
		values := x.after.valuesWithText(x.before.argumentText(clone), first, end)
		if slices.ContainsFunc(x.findings, func(f Finding) bool { return f.overlapsAny(values) }) {
			values = nil // another finding watches them
		}
		x.addFindingNear(line, "no longer clones a string that it stores or passes on",
			"Does anyone keep it for long? A substring keeps its whole string or buffer alive.")
		x.findings[len(x.findings)-1].Values = values
	}
}

// argumentText returns the source text of the string that clone copies.
func (v *version) argumentText(clone *ssa.Call) string {
	for _, g := range v.graphs {
		for _, m := range g.mentions() {
			if call, ok := m.Expr.(*ast.CallExpr); ok && m.X == clone && len(call.Args) == 1 {
				return types.ExprString(call.Args[0])
			}
		}
	}
	return ""
}

// valuesWithText returns the expressions on the lines [first, end) that have the given source text, and at which a copy
// can be put back.
func (v *version) valuesWithText(text string, first, end int) (values []Value) {
	for _, g := range v.graphs {
		for _, m := range g.mentions() {
			if line := v.lineOf(m); line < first || line >= end || types.ExprString(m.Expr) != text {
				continue
			}
			if value, ok := v.copyableValue(m); ok && isString(m.X.Type()) && !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
	}
	return values
}

// keptClones returns the calls that clone a string, and whose result may outlive the function.
func (v *version) keptClones() (clones []*ssa.Call) {
	for _, w := range v.flows {
		call, ok := w.bytes().producer.(*ssa.Call)
		if ok && !w.kind().isAction() && v.program.isClone(call) && !slices.Contains(clones, call) {
			clones = append(clones, call)
		}
	}
	return clones
}

// isClone reports whether the callee takes one string, copies it, and returns another string in every case.
func (p *program) isClone(call *ssa.Call) bool {
	params := call.Call.Signature().Params()
	if params.Len() != 1 || !isString(params.At(0).Type()) || !isString(call.Type()) || p.runsEditedFunction(call) {
		return false
	}
	last := len(call.Call.Args) - 1
	switch call.Call.Args[last].(type) {
	case *ssa.Const, *ssa.Convert: // the string is no part of a larger one
		return false
	}
	callee := p.calleeSummary(call.Common())
	return callee != nil && callee.returnedParameter(0) < 0 && slices.ContainsFunc(callee.edges, func(e *edge) bool {
		return e.from.kind == copied && e.to.kind == parameter && e.to.index == last && e.to.parent == nil
	})
}
