package analysis

import (
	"cmp"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// findings collects the redundant work of one run.
type findings struct {
	all   []Finding
	index map[Finding]int // position in all; the keys have Count, Bytes, Seconds and SameGoroutine set to 0
}

// add adds the numbers to the totals of finding f. Repeats between the same two source lines are one finding,
// whichever line ran first.
func (found *findings) add(f Finding, count, bytes, seconds, sameGoroutine float64) {
	swapped := f
	swapped.At, swapped.Other = f.Other, f.At
	i, known := found.index[f]
	if !known && f.Kind == Repeated {
		i, known = found.index[swapped]
	}
	if !known {
		i = len(found.all)
		found.index[f] = i
		found.all = append(found.all, f)
	}
	sum := &found.all[i]
	sum.Count += count
	sum.Bytes += bytes
	sum.Seconds += seconds
	sum.SameGoroutine += sameGoroutine
}

// findingsOf returns the redundant work of a run. It searches the counters of repeatsWindow for events that were
// repeated on the same bytes. The caller passes nil to skip that search if the recorder did not know where each message
// began.
func (f *file) findingsOf(r *Run, repeatsWindow *window) []Finding {
	found := findings{index: make(map[Finding]int)}
	for _, c := range r.Chains {
		if c.kind() != event.Decode || c.Startup {
			continue
		}
		if field := f.notes.onlyFields.of(c.Frames); field != "" {
			found.add(Finding{Kind: OneField, Event: c.Event, Codec: c.Codec, At: c.Frames[c.Site].Location, Field: field}, c.Count, c.Bytes, c.Seconds, 0)
		}
	}
	if repeatsWindow != nil {
		recurringKeys := make(map[string]bool)
		for _, c := range r.Chains {
			if !c.Startup && !c.isCost() {
				recurringKeys[c.key()] = true
			}
		}
		repeats := slices.DeleteFunc(slices.Clone(repeatsWindow.counters), func(c counter) bool {
			return c.earlier == nil || f.resolve(c.stack) == nil || f.resolve(c.earlier) == nil ||
				!recurringKeys[c.stack.chain.key()]
		})
		// If two lines repeat each other's work in both orders, the more frequent order decides which line is At.
		slices.SortStableFunc(repeats, func(a, b counter) int { return cmp.Compare(b.events, a.events) })
		for _, c := range repeats {
			later, earlier := c.stack.chain, c.earlier.chain
			if isDoneOnlyFor(later, event.Verify, event.Sign, r.Chains) &&
				isDoneOnlyFor(earlier, event.Sign, event.Verify, r.Chains) {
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
				finding.Library = true // both events happen within a single call into a library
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

// isDoneOnlyFor reports whether c's event prepares events of the given kind and not events of kind other. An example is
// a hash that is computed for verifying and not for signing. It finds the innermost caller in c that also appears in a
// chain of either kind, and checks that this caller appears in no chain of kind other.
func isDoneOnlyFor(c *Chain, kind, other event.Kind, chains []Chain) bool {
	leadsTo := func(f Frame, k event.Kind) bool {
		return slices.ContainsFunc(chains, func(c Chain) bool {
			return c.kind() == k && slices.ContainsFunc(c.Frames, func(caller Frame) bool { return caller.Symbol == f.Symbol })
		})
	}
	for _, f := range c.Frames[1:] {
		if leadsToKind, leadsToOther := leadsTo(f, kind), leadsTo(f, other); leadsToKind || leadsToOther {
			return !leadsToOther
		}
	}
	return false
}

// divergingLines returns the innermost lines of the user's own code at which two chains differ. If both chains go
// through the same line of a helper, the lines to report are the two calls of that helper.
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
