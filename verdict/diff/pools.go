package diff

import (
	"slices"
	"strings"
)

// A poolMiss describes allocations that a sync.Pool makes because it is empty. Their source line is in the pool's New
// function, which the change need not have touched. For example, the change may only have removed a Put:
//
//	f := frames.Get()    =>  f := frames.Get()
//	defer frames.Put(f)
type poolMiss struct {
	editedCaller string // the innermost edited function that leads to the Get, if any
}

// poolMissOf returns a poolMiss if empty pools account for most of the bytes of rise, a rise in allocations. Otherwise
// it returns nil.
func poolMissOf(rise Change, before, after stacks, scope *Scope) *poolMiss {
	// Subtract the bytes of all pool misses before the change, whatever their line, because line numbers may have
	// shifted.
	missedBytes := 0.0 // per message
	for _, chain := range before.chains {
		if slices.ContainsFunc(chain.Frames, isPoolGet) {
			missedBytes -= chain.Bytes / before.divisor
		}
	}
	isLineOfRise := func(frame string) bool {
		_, line, _ := strings.Cut(frame, " ")
		return slices.Contains(rise.lines, line)
	}
	var miss poolMiss
	largest := 0.0
	for _, chain := range after.chains {
		get := slices.IndexFunc(chain.Frames, isPoolGet)
		if get < 0 || !slices.ContainsFunc(chain.Frames, isLineOfRise) {
			continue
		}
		missedBytes += chain.Bytes / after.divisor
		if chain.Bytes > largest {
			largest = chain.Bytes
			miss.editedCaller = scope.firstEdited(chain.Frames[get+1:], after.source)
		}
	}
	if missedBytes <= max(0, rise.BytesAfter-rise.BytesBefore)/2 {
		return nil
	}
	return &miss
}

func isPoolGet(frame string) bool { return strings.HasPrefix(frame, "sync.(*Pool).Get ") }

// poolClause returns the end of the sentence of a cause that has a poolMiss, or "".
func (c Cause) poolClause() string {
	for _, p := range c.Places {
		switch {
		case p.poolMiss == nil:
		case p.poolMiss.editedCaller == "":
			return "; a sync.Pool does not recycle this memory"
		default:
			return "; a sync.Pool does not recycle what the edited " + p.poolMiss.editedCaller + " takes from it"
		}
	}
	return ""
}
