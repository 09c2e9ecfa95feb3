package sharing

import (
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file finds the uses of a slice after a call has refilled its buffer.

// markStale marks the uses of a slice whose content may be out of date: one call returned the slice, and a later call
// may have refilled its buffer. Below, key is stale in the call of set:
//
//	key, _ := r.ReadSlice('=')
//	value, _ := r.ReadSlice(';')
//	set(key, value)
//
// A variable can also carry a lender's bytes into the next iteration of a loop, where previous is stale:
//
//	for rows.Next() { rows.Scan(&raw); compare(previous, raw); previous = raw }
func (g *graph) markStale() {
	refills := g.hiddenRefills()
	if len(refills) == 0 {
		return
	}
	g.staleAfter = make(map[ssa.Instruction]ssa.Instruction)
	for _, b := range g.fn.Blocks {
		for _, definition := range b.Instrs {
			slice, ok := definition.(ssa.Value)
			if !ok || !isBytes(slice.Type()) && !isSlice(slice.Type()) {
				continue
			}
			for _, refill := range refills {
				_, isPhi := definition.(*ssa.Phi)
				mayBeFromEarlierIteration := isPhi && isLent(refill.to)
				isEarlierFill := func(e *edge) bool {
					return e.to == refill.to && (mayBeFromEarlierIteration || g.dominates(e.at, definition))
				}
				if !slices.Contains(g.pointsTo(slice), refill.to) || !g.dominates(definition, refill.at) ||
					!slices.ContainsFunc(refills, isEarlierFill) {
					continue
				}
				for _, reader := range g.readersAfter(refill, slice) {
					g.mark(stale, []*place{refill.to}, reader)
					g.staleAfter[reader] = refill.at
				}
			}
		}
	}
}

// readersAfter returns the instructions that may read the content of slice after a refill. slice is an instruction.
func (g *graph) readersAfter(refill *edge, slice ssa.Value) (readers []ssa.Instruction) {
	isAfterRefill := func(i ssa.Instruction) bool { return g.reachesWithout(refill.at, i, slice.(ssa.Instruction)) }
	for _, user := range *slice.Referrers() {
		if readsContent(user) && user != refill.at && isAfterRefill(user) {
			readers = append(readers, user)
		}
		// If the refill is a loop's post statement, the slice is already stale when it enters the next iteration:
		//
		//	for t, err := dec.Token(); err == nil; t, err = dec.Token() { use(text); text = t.(xml.CharData) }
		phi, isPhi := user.(*ssa.Phi)
		if !isPhi || !isLent(refill.to) {
			continue
		}
		for i, from := range phi.Block().Preds {
			if phi.Edges[i] == slice && isAfterRefill(from.Instrs[len(from.Instrs)-1]) {
				isNoReader := func(next ssa.Instruction) bool { return !readsContent(next) }
				readers = append(readers, slices.DeleteFunc(slices.Clone(*phi.Referrers()), isNoReader)...)
			}
		}
	}
	return readers
}

// hiddenRefills returns the refills by calls that do not get the buffer as an argument, such as r.ReadSlice('\n').
// Other refills need no warning: the author of r.Read(b) knows that b changes.
func (g *graph) hiddenRefills() (refills []*edge) {
	for _, e := range g.marked(refilled) {
		if _, isCall := e.at.(*ssa.Call); isCall && !g.hasSliceOperand(e.at, e.to) {
			refills = append(refills, e)
		}
	}
	return refills
}

// hasSliceOperand reports whether an operand of i is a slice of the given bytes.
func (g *graph) hasSliceOperand(i ssa.Instruction, bytes *place) bool {
	return slices.ContainsFunc(i.Operands(nil), func(v *ssa.Value) bool {
		return *v != nil && isBytes((*v).Type()) && slices.Contains(g.pointsTo(*v), bytes)
	})
}

// readsContent reports whether user, an instruction with a slice operand, may read more than the slice's length.
func readsContent(user ssa.Instruction) bool {
	switch user := user.(type) {
	case *ssa.DebugRef, *ssa.Phi, *ssa.BinOp:
		return false
	case *ssa.Call:
		return user.Call.Value.Name() != "len"
	}
	return true
}
