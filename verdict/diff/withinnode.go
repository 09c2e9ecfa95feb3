package diff

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// A move is work of one kind, such as decodes, that has moved from some call sites of a node to other call sites of the
// same node.
type move struct {
	total    Change // the sum over the call sites in from and to
	from, to []Change
}

// mergeMoves keeps work that has only moved between the call sites of a node from counting as a rise. If an event rose
// at some call sites and fell at others, and neither their total count nor their total bytes rose, it adds a move to
// c.moves and drops those changes. If the total fell, it returns that fall in their place. equal is the number of moves
// whose total did not change.
func (c *comparison) mergeMoves(p evidence.Pair, changes []Change) (merged []Change, equal int) {
	byNode := make(map[verdict.Place][]Change)
	for _, change := range changes {
		node := change.Place
		node.Site = "-"
		byNode[node] = append(byNode[node], change)
	}
	var amounts map[verdict.Place]amounts
	for node, group := range byNode {
		m := move{
			from: slices.DeleteFunc(slices.Clone(group), Change.rose),
			to:   slices.DeleteFunc(slices.Clone(group), Change.fell),
		}
		lacksSite := slices.ContainsFunc(group, func(change Change) bool { return change.Site == "-" })
		if len(m.from) == 0 || len(m.to) == 0 || lacksSite {
			merged = append(merged, group...)
			continue
		}
		if amounts == nil {
			amounts = c.amountsOf(p)
		}
		var isOffset bool
		if m.total, isOffset = c.sumChangedSites(p, node, group, amounts); !isOffset {
			merged = append(merged, group...)
			continue
		}
		c.moves = append(c.moves, m)
		switch {
		case !m.total.fell():
			equal++
		case !slices.ContainsFunc(m.from, func(from Change) bool { return c.goneSites[from.Site] }):
			// The fall is a saving only if no call site has vanished. The code may still do the work of a vanished site
			// without counting it.
			merged = append(merged, m.total)
		}
	}
	return merged, equal
}

// mergeFormatOneMoves is [comparison.mergeMoves] for traces of format 1: it merges the rises and falls of each event.
// In those traces call sites are functions, which a change may rename or split, so only the sum tells whether
// there is more work.
func mergeFormatOneMoves(changes []Change, tolerance float64) (merged []Change) {
	for _, kind := range event.All() {
		sum := Change{}
		var rises, falls []Change
		for _, c := range changes {
			if c.kind() != kind {
				continue
			}
			sum.Place = verdict.Place{Series: c.Series, Node: "-", Site: "-", Event: c.Event}
			if c.After > c.Before {
				rises = append(rises, c)
			} else {
				falls = append(falls, c)
			}
			sum.Before += c.Before
			sum.After += c.After
			sum.Runs = max(sum.Runs, c.Runs)
			sum.Of = c.Of
		}
		if len(rises) == 0 || len(falls) == 0 {
			merged = append(merged, append(rises, falls...)...)
			continue
		}
		dominant := rises
		if sum.After < sum.Before {
			dominant = falls
		}
		for _, c := range dominant {
			sum.lines = append(sum.lines, c.lines...)
		}
		slices.Sort(sum.lines)
		sum.lines = slices.Compact(sum.lines)
		if math.Abs(sum.After-sum.Before) > tolerance {
			merged = append(merged, sum)
		}
	}
	return merged
}

// sumChangedSites sums the call sites of changes in each run, and reports whether their falls offset their rises. It
// leaves out the node's unchanged call sites, because one whose count varies would widen the tolerance. total.lines are
// the lines of the call sites that fell.
func (c *comparison) sumChangedSites(
	p evidence.Pair, node verdict.Place, changes []Change, at map[verdict.Place]amounts,
) (total Change, isOffset bool) {
	total = Change{Place: node, Of: len(p.After)}
	counts, bytes := zeroRunValues(p), zeroRunValues(p)
	gainedBytes := 0.0
	lacksBytes := false
	added := make(map[verdict.Place]bool) // a site can be in changes twice, for its count and for its rounded bytes
	for _, change := range changes {
		if site := at[change.Place]; !added[change.Place] {
			added[change.Place] = true
			counts.add(site.count)
			bytes.add(site.bytes)
			gainedBytes += max(0, slices.Max(site.bytes.after)-slices.Max(site.bytes.before))
			lacksBytes = lacksBytes || change.rose() && slices.Max(site.bytes.after) == 0
		}
		if change.fell() {
			total.lines = append(total.lines, change.lines...)
		}
	}
	slices.Sort(total.lines)
	total.lines = slices.Compact(total.lines)

	tolerance := p.Sides().CountTolerance()
	count := rule.ShiftOf(counts.before, counts.after, tolerance)
	total.Before = count.Before
	total.After = count.After
	total.Runs = count.Runs
	if counts.mayHaveRisen(tolerance) {
		return total, false
	}

	// Base the tolerance only on the bytes that sites have gained. A tolerance based on all bytes of a large site would
	// hide the rise of a small one.
	tolerance, isComparable := c.byteTolerance(p, total.kind(), gainedBytes)
	if !isComparable {
		return total, true
	}
	tolerance += amounts{count: counts, bytes: bytes}.rareEventTolerance(p)
	shift := rule.ShiftOf(bytes.before, bytes.after, tolerance)
	total.BytesBefore = shift.Before
	total.BytesAfter = shift.After
	total.Runs = max(count.Runs, shift.Runs)
	// If a site that rose reports no bytes, its bytes are unknown. Taking them as 0 would make the total look lower.
	hasLostBytes := lacksBytes && slices.Max(bytes.before) > 0
	return total, !hasLostBytes && !bytes.mayHaveRisen(tolerance)
}

// mayHaveRisen reports whether the maximum or the median of the runs rose by more than tolerance. Unlike rule.ShiftOf,
// it allows no extra margin if the runs before the change vary, because a rise at one call site is already established.
func (s runValues) mayHaveRisen(tolerance float64) bool {
	isHigher := func(before, after float64) bool { return rule.Exceeds(after, after-before, tolerance) }
	return isHigher(slices.Max(s.before), slices.Max(s.after)) || isHigher(verdict.Median(s.before), verdict.Median(s.after))
}

// byteTolerance returns by how much an event with the given bytes per message may differ between the sides, and
// whether its bytes can be compared at all.
func (c *comparison) byteTolerance(p evidence.Pair, kind event.Kind, bytes float64) (tolerance float64, isComparable bool) {
	if c.HasExactBytes(p) {
		return p.Sides().CountTolerance(), true
	}
	isComparable = c.OtherWorkload(p) == "" && c.values(p, kind.BytesMetric()).hasBothSides()
	return p.Sides().ByteTolerance(bytes, 0), isComparable
}

// describeMoves returns a sentence for each set of sites between which work has moved.
func (c *comparison) describeMoves() (sentences []string) {
	slices.SortFunc(c.moves, func(a, b move) int { return verdict.ComparePlaces(a.total.Place, b.total.Place) })
	var descriptions []string
	places := make(map[string][]Change) // by description
	for _, m := range c.moves {
		description := fmt.Sprintf("%s moved from %s to %s",
			pluralOf(m.total.kind()), sitesOf(m.from, false), sitesOf(m.to, true))
		descriptions = append(descriptions, description)
		places[description] = append(places[description], m.total)
	}
	for _, description := range unique(descriptions) {
		sentences = append(sentences, description+", "+describePlaces(places[description]))
	}
	return sentences
}

// sitesOf lists the call sites of changes, such as "archive.archive (archive/archive.go:251)".
func sitesOf(changes []Change, withLines bool) string {
	var names []string
	for _, change := range changes {
		name := change.Site
		if withLines && len(change.lines) > 0 {
			name += " (" + strings.Join(change.lines, ", ") + ")"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return list(abridge(slices.Compact(names)))
}
