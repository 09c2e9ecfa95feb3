package analysis

import (
	"cmp"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// findings collects the redundant work of one run.
type findings struct {
	all   []Finding
	index map[Finding]int // by a finding without numbers
}

// add joins findings about the same two lines, whichever of them came first.
func (all *findings) add(f Finding, count, bytes, seconds, sameGoroutine float64) {
	turned := f
	turned.At, turned.Other = f.Other, f.At
	i, known := all.index[f]
	if !known && f.Kind == Repeated {
		i, known = all.index[turned]
	}
	if !known {
		i = len(all.all)
		all.index[f], all.all = i, append(all.all, f)
	}
	sum := &all.all[i]
	sum.Count, sum.Bytes, sum.Seconds, sum.SameGoroutine = sum.Count+count, sum.Bytes+bytes, sum.Seconds+seconds, sum.SameGoroutine+sameGoroutine
}

// findingsOf returns the redundant work of a run. numbered is its window if the recorder knew
// where each message began, and otherwise nil.
func (f *file) findingsOf(r *Run, numbered *window) []Finding {
	found := findings{index: make(map[Finding]int)}
	for _, c := range r.Chains {
		if c.kind() != event.Decode || c.Startup {
			continue
		}
		if field := f.notes.fields.of(c.Frames); field != "" {
			found.add(Finding{Kind: OneField, Event: c.Event, Codec: c.Codec, At: c.Frames[c.Site].Location, Field: field}, c.Count, c.Bytes, c.Seconds, 0)
		}
	}
	if numbered != nil {
		recurs := make(map[string]bool)
		for _, c := range r.Chains {
			if !c.Startup && !c.isCost() {
				recurs[c.key()] = true
			}
		}
		repeats := slices.DeleteFunc(slices.Clone(numbered.counters), func(c counter) bool {
			return c.earlier == nil || f.resolve(c.stack) == nil || f.resolve(c.earlier) == nil || !recurs[c.stack.chain.key()]
		})
		slices.SortStableFunc(repeats, func(a, b counter) int { return cmp.Compare(b.events, a.events) }) // the usual order names the pair
		for _, c := range repeats {
			later, earlier := c.stack.chain, c.earlier.chain
			if servesOnly(later, event.Verify, event.Sign, r.Chains) && servesOnly(earlier, event.Sign, event.Verify, r.Chains) {
				continue // a check must encode and hash for itself
			}
			finding := Finding{Kind: Repeated, Event: later.Event, Codec: later.Codec, Did: earlier.Event, Library: later.Library && earlier.Library}
			if later.kind() == event.Encode {
				finding.Kind = Reencoded
			}
			finding.At, finding.Other = fork(later, earlier)
			if at, other := later.Frames[later.inLibrary], earlier.Frames[earlier.inLibrary]; finding.At == finding.Other && at.source != other.source {
				finding.At, finding.Other, finding.Library = at.Location, other.Location, true // within one call of a library
			}
			found.add(finding, c.events, c.bytes, c.nanos/1e9, map[bool]float64{true: c.events}[c.sameGoroutine])
		}
	}
	all := slices.DeleteFunc(found.all, func(f Finding) bool { return f.Count < rare*float64(max(r.Messages, r.Estimated, 1)) })
	for i := range all {
		f, messages := &all[i], float64(max(r.Messages, 1))
		f.SameGoroutine /= f.Count
		f.Count, f.Bytes, f.Seconds = f.Count/messages, f.Bytes/messages, f.Seconds/messages
	}
	slices.SortStableFunc(all, compareFindings)
	return all
}

// servesOnly reports whether the innermost function of a chain that leads to either of two events
// leads to the first alone.
func servesOnly(c *Chain, kind, other event.Kind, chains []Chain) bool {
	leadsTo := func(f Frame, k event.Kind) bool {
		return slices.ContainsFunc(chains, func(c Chain) bool {
			return c.kind() == k && slices.ContainsFunc(c.Frames, func(caller Frame) bool { return caller.Symbol == f.Symbol })
		})
	}
	for _, f := range c.Frames[1:] {
		if first, second := leadsTo(f, kind), leadsTo(f, other); first || second {
			return !second
		}
	}
	return false
}

// fork returns the innermost lines of own code in which two chains differ: a shared helper is
// not where the work is repeated.
func fork(a, b *Chain) (Location, Location) {
	own := func(c *Chain) []Frame {
		return slices.DeleteFunc(slices.Clone(c.Frames[c.Site:]), func(f Frame) bool { return !f.Own && !c.Library })
	}
	x, y := own(a), own(b)
	for i := range min(len(x), len(y)) {
		if x[i].source != y[i].source {
			return x[i].Location, y[i].Location
		}
	}
	return x[0].Location, y[0].Location
}

// compareFindings puts the most expensive first, and last what happens within libraries.
func compareFindings(a, b Finding) int {
	if a.Library != b.Library {
		return map[bool]int{false: -1, true: 1}[a.Library]
	}
	return cmp.Or(cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(b.Bytes, a.Bytes))
}
