package diff

import (
	"slices"
	"strings"
)

// A poolMiss explains allocations that a sync.Pool makes because it is empty. Their line is in the pool's
// New, which the change need not have touched:
//
//	f := frames.Get()    =>  f := frames.Get()
//	defer frames.Put(f)
type poolMiss struct {
	taker string // the innermost edited function that leads to the Get, if any
}

// poolMissOf returns nil unless empty pools account for most of a rise in allocations.
func poolMissOf(rise Change, before, after stacks, scope *Scope) *poolMiss {
	// The change may have shifted the lines, so all earlier misses count against the rise.
	missed := 0.0 // bytes per message
	for _, chain := range before.chains {
		if slices.ContainsFunc(chain.Frames, isPoolGet) {
			missed -= chain.Bytes / before.messages
		}
	}
	isNamed := func(frame string) bool {
		_, line, _ := strings.Cut(frame, " ")
		return slices.Contains(rise.lines, line)
	}
	var miss poolMiss
	largest := 0.0
	for _, chain := range after.chains {
		get := slices.IndexFunc(chain.Frames, isPoolGet)
		if get < 0 || !slices.ContainsFunc(chain.Frames, isNamed) {
			continue
		}
		missed += chain.Bytes / after.messages
		if chain.Bytes > largest {
			largest = chain.Bytes
			miss.taker = scope.firstEdited(chain.Frames[get+1:], after.source)
		}
	}
	if missed <= max(0, rise.BytesAfter-rise.BytesBefore)/2 {
		return nil
	}
	return &miss
}

func isPoolGet(frame string) bool { return strings.HasPrefix(frame, "sync.(*Pool).Get ") }

// poolClause returns the end of the sentence of a cause that has a poolMiss, or "".
func (c Cause) poolClause() string {
	for _, p := range c.Places {
		switch {
		case p.miss == nil:
		case p.miss.taker == "":
			return "; a sync.Pool does not recycle this memory"
		default:
			return "; a sync.Pool does not recycle what the edited " + p.miss.taker + " takes from it"
		}
	}
	return ""
}
