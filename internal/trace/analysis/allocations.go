package analysis

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
)

// setSteadyAllocations sets Steady and SteadyBytes of the run's allocation chains. Steady allocations are those that
// every message makes. The others depend on scheduling and garbage collection: a pool misses, a reused buffer or a map
// that outlives the messages grows, or a goroutine has to wait.
func (r *Run) setSteadyAllocations(messages float64, inlinable map[string]bool) {
	type place struct{ site, allocator, innermostSymbol string }
	places := make(map[place][]*Chain) // ignores the callers of a place, because they may vary between runs
	for i := range r.Chains {
		if c := &r.Chains[i]; c.kind() == event.Alloc && !c.Startup {
			at := place{c.Frames[c.Site].source, c.Frames[c.allocatorIndex()].source, c.Frames[0].Symbol}
			places[at] = append(places[at], c)
		}
	}
	for _, chains := range places {
		// A place may allocate for every message under one caller, and only sometimes under another. So if its allocations
		// per message are not a whole number, put the chains that do have a whole number in a group of their own, where they
		// still count in full.
		groups := [][]*Chain{chains}
		if !rule.IsWholeRate(totalCount(chains) / messages) {
			groups = [][]*Chain{nil, nil}
			for _, c := range chains {
				if rule.IsWholeRate(c.Count / messages) {
					groups[0] = append(groups[0], c)
				} else {
					groups[1] = append(groups[1], c)
				}
			}
		}
		for _, group := range groups {
			rate := totalCount(group) / messages
			for _, c := range group {
				c.setSteadyFromGroupRate(rate, messages, inlinable)
			}
		}
	}
}

func totalCount(chains []*Chain) (count float64) {
	for _, c := range chains {
		count += c.Count
	}
	return count
}

// setSteadyFromGroupRate sets c.Steady and c.SteadyBytes. rate is the allocations per message of all the chains that
// setSteadyAllocations has grouped with c.
func (c *Chain) setSteadyFromGroupRate(rate, messages float64, inlinable map[string]bool) {
	share := rule.SteadyRate(rate, c.refillsPool() || c.growsContainer()) / rate
	c.SteadyBytes = share * c.Bytes
	if !c.isOwnAllocation(inlinable) {
		return
	}
	c.Steady = share * c.Count
	if c.growsContainer() {
		c.Steady = rule.SteadyGrowth(c.total(), messages, c.refillsPool())
	}
}

// allocatorIndex returns the index of the innermost frame outside of the runtime.
func (c *Chain) allocatorIndex() int {
	return max(0, slices.IndexFunc(c.Frames, func(f Frame) bool { return f.pkg != "runtime" && !strings.HasPrefix(f.pkg, "internal/runtime/") }))
}

// refillsPool reports whether the allocation is a miss of a sync.Pool or of one of the runtime's pools.
func (c *Chain) refillsPool() bool {
	return slices.ContainsFunc(c.Frames, func(f Frame) bool {
		return strings.HasPrefix(f.Symbol, "sync.(*Pool).") || f.Symbol == "runtime.acquireSudog" || f.Symbol == "runtime.newdefer"
	})
}

// growsContainer reports whether the allocation is the growth of a slice, a buffer or a map.
func (c *Chain) growsContainer() bool {
	return slices.ContainsFunc(c.Frames[:c.Site], func(f Frame) bool {
		return strings.Contains(strings.ToLower(f.Symbol), "grow") || strings.HasSuffix(f.Symbol, ".rehash") || f.Symbol == "io.ReadAll"
	})
}

// isOwnAllocation reports whether the user's own code allocates, by itself or through the standard library. It is false
// for a fixed-size allocation in a function listed in inlinable. Tracing keeps such a function from being inlined, so
// without tracing the value might be on the stack.
func (c *Chain) isOwnAllocation(inlinable map[string]bool) bool {
	fixedSize := c.allocatorIndex() == 0 || c.Frames[0].Symbol == "runtime.newobject" || c.Frames[0].Symbol == "runtime.makeslice"
	if fixedSize && inlinable[plainSymbol(c.Frames[c.allocatorIndex()])] {
		return false
	}
	return !c.Library && !slices.ContainsFunc(c.Frames[:c.Site], func(f Frame) bool { return !f.isStandard() })
}
