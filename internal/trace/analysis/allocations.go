package analysis

import (
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// setSteadyAllocations separates the allocations that every message makes from those that depend
// on scheduling and garbage collection: a pool's misses, the growth of a reused buffer or of a
// map that outlives the messages, a goroutine that has to wait.
//
// Call stacks cannot tell them apart, because many pools have no function New. The rate does: a
// line that allocates for every message does so a whole number of times.
func (r *Run) setSteadyAllocations(messages float64, inlinable map[string]bool) {
	type place struct{ site, allocator, how string }
	places := make(map[place][]*Chain) // which caller comes by may be chance too
	for i := range r.Chains {
		if c := &r.Chains[i]; c.Event == recorder.AllocLabel && !c.Startup {
			at := place{c.Frames[c.Site].source, c.Frames[c.allocator()].source, c.Frames[0].Symbol}
			places[at] = append(places[at], c)
		}
	}
	for _, chains := range places {
		// Where the line's rate is no whole number, a caller that comes by with every message still counts.
		groups := [][]*Chain{chains}
		if !isWhole(total(chains) / messages) {
			groups = [][]*Chain{nil, nil}
			for _, c := range chains {
				if isWhole(c.Count / messages) {
					groups[0] = append(groups[0], c)
				} else {
					groups[1] = append(groups[1], c)
				}
			}
		}
		for _, group := range groups {
			rate := total(group) / messages
			for _, c := range group {
				c.setSteady(rate, messages, inlinable)
			}
		}
	}
}

func total(chains []*Chain) (count float64) {
	for _, c := range chains {
		count += c.Count
	}
	return count
}

// setSteady gives a chain its share of what is steady in the rate of its group.
func (c *Chain) setSteady(rate, messages float64, inlinable map[string]bool) {
	share := steadyRate(rate, c.refillsPool() || c.growsContainer()) / rate
	if c.SteadyBytes = share * c.Bytes; !c.isOwnAllocation(inlinable) {
		return
	}
	// The steps in which a container grows depend on sizes, so they count as one or as several. A
	// container that outlives the messages does not grow several times for each.
	const several = 1.5
	switch c.Steady = share * c.Count; {
	case c.growsContainer() && !c.refillsPool() && c.Count >= several*messages:
		c.Steady = min(c.Count, 2*messages)
	case c.growsContainer():
		c.Steady = min(c.Steady, messages)
	}
}

// isWhole reports whether a rate is a positive whole number, apart from the messages in flight.
func isWhole(rate float64) bool { return rate > 0.5 && math.Abs(rate-math.Round(rate)) < 0.045 }

// steadyRate returns how many of a line's allocations per message would be there in any run: all of
// a whole number. Any other number depends on chance or on the content, and stands for one per
// message, or for none if it is well below 1 or the memory may be reused. In between there is no jump
// that chance could cross.
func steadyRate(rate float64, reused bool) float64 {
	const from, to = 0.75, 0.95
	switch {
	case isWhole(rate):
		return min(rate, math.Round(rate))
	case reused:
		return 0
	}
	return min(rate, 1, max(0, (rate-from)/(to-from)))
}

// allocator returns the innermost frame outside of the runtime.
func (c *Chain) allocator() int {
	return max(0, slices.IndexFunc(c.Frames, func(f Frame) bool { return f.pkg != "runtime" && !strings.HasPrefix(f.pkg, "internal/runtime/") }))
}

// refillsPool reports whether the allocation is a miss of a sync.Pool or of one of the runtime's.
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

// isOwnAllocation reports whether own code allocates, by itself or through the standard library.
// What a function allocates that tracing has kept from being inlined might otherwise be on the stack.
func (c *Chain) isOwnAllocation(inlinable map[string]bool) bool {
	fixedSize := c.allocator() == 0 || c.Frames[0].Symbol == "runtime.newobject" || c.Frames[0].Symbol == "runtime.makeslice"
	if fixedSize && inlinable[plainSymbol(c.Frames[c.allocator()])] {
		return false
	}
	return !c.Library && !slices.ContainsFunc(c.Frames[:c.Site], func(f Frame) bool { return !f.standard() })
}
