package analysis

import (
	"cmp"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// findings collects the redundant work of one run.
type findings struct {
	all   []Finding
	index map[Finding]int // position in all, by the finding with its numbers at 0
}

// add adds the numbers to the finding f. Repeats at the same two lines are one finding, whichever line ran first.
func (all *findings) add(f Finding, count, bytes, seconds, sameGoroutine float64) {
	swapped := f
	swapped.At, swapped.Other = f.Other, f.At
	i, known := all.index[f]
	if !known && f.Kind == Repeated {
		i, known = all.index[swapped]
	}
	if !known {
		i = len(all.all)
		all.index[f] = i
		all.all = append(all.all, f)
	}
	sum := &all.all[i]
	sum.Count += count
	sum.Bytes += bytes
	sum.Seconds += seconds
	sum.SameGoroutine += sameGoroutine
}

// findingsOf returns the redundant work of a run. repeatsWindow is the run's window if the recorder knew
// where each message began. Otherwise it is nil, and repeats are not looked for.
func (f *file) findingsOf(r *Run, repeatsWindow *window) []Finding {
	found := findings{index: make(map[Finding]int)}
	for _, c := range r.Chains {
		if c.kind() != event.Decode || c.Startup {
			continue
		}
		if field := f.notes.fields.of(c.Frames); field != "" {
			found.add(Finding{Kind: OneField, Event: c.Event, Codec: c.Codec, At: c.Frames[c.Site].Location, Field: field}, c.Count, c.Bytes, c.Seconds, 0)
		}
	}
	if repeatsWindow != nil {
		recurs := make(map[string]bool)
		for _, c := range r.Chains {
			if !c.Startup && !c.isCost() {
				recurs[c.key()] = true
			}
		}
		repeats := slices.DeleteFunc(slices.Clone(repeatsWindow.counters), func(c counter) bool {
			return c.earlier == nil || f.resolve(c.stack) == nil || f.resolve(c.earlier) == nil || !recurs[c.stack.chain.key()]
		})
		// The more frequent order of two lines decides which of them is At.
		slices.SortStableFunc(repeats, func(a, b counter) int { return cmp.Compare(b.events, a.events) })
		for _, c := range repeats {
			later, earlier := c.stack.chain, c.earlier.chain
			if leadsOnlyTo(later, event.Verify, event.Sign, r.Chains) &&
				leadsOnlyTo(earlier, event.Sign, event.Verify, r.Chains) {
				continue // verifying a signature must redo the signer's encode and hash
			}
			finding := Finding{Kind: Repeated, Event: later.Event, Codec: later.Codec, Did: earlier.Event, Library: later.Library && earlier.Library}
			if later.kind() == event.Encode {
				finding.Kind = Reencoded
			}
			finding.At, finding.Other = divergingLines(later, earlier)
			at, other := later.Frames[later.librarySite], earlier.Frames[earlier.librarySite]
			if finding.At == finding.Other && at.source != other.source {
				finding.At, finding.Other = at.Location, other.Location
				finding.Library = true // within one call of a library
			}
			found.add(finding, c.events, c.bytes, c.nanos/1e9, map[bool]float64{true: c.events}[c.sameGoroutine])
		}
	}
	all := slices.DeleteFunc(found.all, func(f Finding) bool { return f.Count < minEventsPerMessage*float64(max(r.Messages, r.Estimated, 1)) })
	for i := range all {
		f := &all[i]
		messages := float64(max(r.Messages, 1))
		f.SameGoroutine /= f.Count
		f.Count /= messages
		f.Bytes /= messages
		f.Seconds /= messages
	}
	slices.SortStableFunc(all, compareFindings)
	return all
}

// leadsOnlyTo reports whether the work of c is done for events of kind, and not for events of other. The innermost
// caller in c that also appears in a chain of either kind decides.
func leadsOnlyTo(c *Chain, kind, other event.Kind, chains []Chain) bool {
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

// divergingLines returns the innermost lines of own code in which two chains differ, because a shared helper is
// not where the work is repeated.
func divergingLines(a, b *Chain) (Location, Location) {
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

// compareFindings orders findings by cost, the most expensive first. Those within libraries come last.
func compareFindings(a, b Finding) int {
	if a.Library != b.Library {
		return map[bool]int{false: -1, true: 1}[a.Library]
	}
	return cmp.Or(cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(b.Bytes, a.Bytes))
}
