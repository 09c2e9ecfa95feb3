package diff

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// silentTraces returns a caveat if some traces have no event on the bytes of a message. Their messages
// may be too small to count, and then one more copy would pass.
func (c *comparison) silentTraces() []string {
	if len(c.silent) == 0 {
		return nil
	}
	where := fmt.Sprintf("%d of %d benchmarks", len(c.silent), len(c.Pairs))
	if len(c.silent) == 1 {
		where = cmp.Or(c.benchmarkOf(c.silent[0]), c.silent[0].Name())
	}
	return []string{"no decode, hash, encode or copy was counted in " + where}
}

// uncounted returns the clauses that keep SAME from being read as a verdict on work that no trace has seen.
// The last says how to count that work, but only if the verdict may depend on it: if nothing else was found
// (isSame), or if a codec has vanished.
func (r Result) uncounted(isSame bool) (clauses []string) {
	const remedy = "under events in msgpath-trace.yaml, or lower min-bytes"
	if !r.coversDecodes && slices.Contains(r.Absent, pluralOf(event.Decode)) {
		clauses = append(clauses, "no decode was counted")
	}
	clauses = append(clauses, r.silent...)
	switch gone := r.fellToZero(); {
	case len(gone) > 0:
		clauses = append(clauses, list(gone)+" fell to 0: if other code now does that work, name it "+remedy)
	case isSame && len(clauses) > 0:
		clauses[len(clauses)-1] += ": name your parser " + remedy
	}
	return clauses
}

// fellToZero returns "decodes" and "encodes", as far as some trace no longer has any.
func (r Result) fellToZero() (names []string) {
	for _, kind := range []event.Kind{event.Decode, event.Encode} {
		isGone := func(row Total) bool { return event.Of(row.Event) == kind && row.Before > 0 && row.After == 0 }
		if r.hasTraces && slices.ContainsFunc(r.Totals, func(t Totals) bool { return slices.ContainsFunc(t.Rows, isGone) }) {
			names = append(names, pluralOf(kind))
		}
	}
	return names
}
