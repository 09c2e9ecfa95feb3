package sharing

import (
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file adds findings that rest on the traces of benchmarks: the traces show that a line of the base copies or
// decodes less after the change, and the source does not show why.

// applyTraces sets x.fewerCopies and x.fewerDecodes to the lines in traces that belong to the base's version of the
// function. If the change has removed one of the lines that copy less, applyTraces assumes that the calls of unknown
// functions on that line made the copies. The rules in rules.go then treat the following edit as a removed copy:
//
//	return store.Detach(b)  =>  return b
func (x *comparison) applyTraces(traces Traces) {
	if x.Before == nil {
		return
	}
	x.fewerCopies = x.Before.LinesAmong(traces.FewerCopies)
	x.fewerDecodes = x.Before.LinesAmong(traces.FewerDecodes)
	for _, line := range x.fewerCopies {
		if _, _, isGone := x.Replacement(line); isGone {
			for _, call := range x.before.callsAt(line) {
				x.before.program.tracedCopies[call.Pos()] = true
			}
		}
	}
}

// callsAt returns the calls on a line, apart from those of built-in functions.
func (v *version) callsAt(line int) (found []ssa.CallInstruction) {
	for _, fn := range v.ssaFuncs {
		for _, b := range fn.Blocks {
			for _, i := range b.Instrs {
				call, ok := i.(ssa.CallInstruction)
				if !ok || v.lineOf(call) != line {
					continue
				}
				if _, isBuiltin := call.Common().Value.(*ssa.Builtin); !isBuiltin {
					found = append(found, call)
				}
			}
		}
	}
	return found
}

// addTraceFindings adds the findings for which only the traces give a reason.
func addTraceFindings(all []*comparison) {
	const (
		clause   = "copies less according to the traces, through a call that the source does not explain"
		question = "Who else holds the bytes that it now uses, and does anyone reuse them?"
	)
	isExplained := false
	for _, x := range all {
		x.addFewerDecodes()
		for _, baseLine := range x.fewerCopies {
			_, _, isGone := x.Replacement(baseLine)
			isCause := isGone || x.after.sharesWhatItCopies() && slices.ContainsFunc(x.before.callsAt(baseLine), x.stillShowsCopy)
			if isCause && !x.needsReview() && x.isUnexplained(baseLine) {
				x.addFindingNear(baseLine, clause, question)
			}
		}
		hasLostCopy := len(x.fewerCopies) > 0 && x.after.countCopies() < x.before.countCopies()
		isExplained = isExplained || x.needsReview() || hasLostCopy
	}
	if isExplained {
		return
	}
	// The remaining lines are unchanged, and probably just call the code that copies less. So the first of them gets
	// a finding only if nothing else was found.
	for _, x := range all {
		if i := slices.IndexFunc(x.fewerCopies, x.isUnexplained); i >= 0 {
			x.addFindingNear(x.fewerCopies[i], clause, question)
			return
		}
	}
}

// needsReview reports whether x has a finding whose Review is Always or UnlessOnlyRead. Such a finding goes to a
// reviewer by default.
func (x *comparison) needsReview() bool {
	return slices.ContainsFunc(x.findings, func(f Finding) bool { return f.Review <= UnlessOnlyRead })
}

// isUnexplained reports whether the source fails to show why a line of the base copies less.
func (x *comparison) isUnexplained(baseLine int) bool {
	p := x.before.program
	for _, call := range x.before.callsAt(baseLine) {
		callee := p.calleeSummary(call.Common())
		switch {
		case p.runsEditedFunction(call), x.onlyLostAdjacentCopy(call):
		case callee == nil:
			return true
		case slices.ContainsFunc(callee.edges, func(e *edge) bool { return e.from.kind == argument }):
			return true // the callee hands the bytes to a call that cannot be followed
		case x.stillShowsCopy(call):
			return true
		}
	}
	return false
}

// stillShowsCopy reports whether the base's call copies, and the function has lost no copy. If the traces show that the
// call copies less, a condition or an option now skips its copy, and no other edit can explain that.
func (x *comparison) stillShowsCopy(call ssa.CallInstruction) bool {
	return x.after.countCopies() >= x.before.countCopies() && x.before.copiesAt(call)
}

// sharesWhatItCopies reports whether the function also keeps, returns or passes on some bytes that it copies. Otherwise
// a skipped copy is harmless, as in an early return for a duplicate.
func (v *version) sharesWhatItCopies() bool {
	return slices.ContainsFunc(v.flows, func(shared flow) bool {
		isCopy := func(w flow) bool { return w.kind() == copied && w.bytes().isWithin(shared.bytes()) }
		return shared.origin != private && !shared.kind().isAction() && slices.ContainsFunc(v.flows, isCopy)
	})
}

// onlyLostAdjacentCopy reports whether the change keeps the base's call, and has only removed a separate copy from
// the same line. Below, call is the call of Sum256:
//
//	sum = sha256.Sum256(bytes.Clone(p))  =>  sum = sha256.Sum256(p)
func (x *comparison) onlyLostAdjacentCopy(call ssa.CallInstruction) bool {
	p := x.before.program
	baseLine := x.before.lineOf(call)
	first, end, isGone := x.Replacement(baseLine)
	isAdjacentCopy := func(w flow) bool {
		return w.kind() == copied && w.at() != call && x.before.lineOf(w.at()) == baseLine
	}
	if !isGone || x.after.countCopies() >= x.before.countCopies() ||
		!slices.ContainsFunc(x.before.flows, isAdjacentCopy) {
		return false
	}
	for line := first; line < end; line++ {
		for _, newCall := range x.after.callsAt(line) {
			if p.calleeOf(newCall.Common()).name == p.calleeOf(call.Common()).name {
				return true
			}
		}
	}
	return false
}

func (v *version) copiesAt(call ssa.Instruction) bool {
	return slices.ContainsFunc(v.flows, func(w flow) bool { return w.kind() == copied && w.at() == call })
}

// addFewerDecodes adds a finding if the traces show that the function decodes less. The function may have stopped
// decoding a message of its own, and use one that other code holds too:
//
//	to <- parse(m.Data)  =>  to <- m.Decoded
func (x *comparison) addFewerDecodes() {
	for _, baseLine := range x.fewerDecodes {
		first, end, isGone := x.Replacement(baseLine)
		covers := func(f Finding) bool { return f.Review == Always && (!isGone || (first <= f.Line && f.Line <= end)) }
		if !slices.ContainsFunc(x.findings, covers) {
			x.addFindingNear(baseLine, "no longer decodes a message of its own", "Who else holds the one that it now uses, and does anyone modify it?")
			return
		}
	}
}

// addFindingNear adds a finding without Values, at the edited line of the working tree that is nearest to baseLine.
func (x *comparison) addFindingNear(baseLine int, clause, question string) {
	line, _, isGone := x.Replacement(baseLine)
	if isGone {
		line = x.CodeFrom(line)
	} else {
		line = x.NearestEdit(line)
	}
	x.findings = append(x.findings, Finding{Function: x.After, Line: line, clause: clause, Question: question})
}
