package rule

import (
	"math"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// Tolerances of allocations, traced or sampled, and of system calls.
const (
	halfEvent           = 0.5  // events per message; separates one more event from no change
	allocatedBytesShare = 0.02 // share of the bytes before the change
	// Allocations may also rise by copiedShare of an iteration's copies, and allocated bytes by that share of the copied
	// bytes. An iteration with thousands of copies is long enough for timers and garbage collections to recur in it.
	copiedShare = 0.001
)

// costRise is [Rise] for allocations and system calls.
func costRise(before, after Work) Measure {
	switch {
	case steadyAllocationsRose(before, after):
		return BySteady
	case SteadyBytesRose(before, after):
		return BySteadyBytes
	case rawCountRose(before, after):
		return ByCount
	}
	return Unchanged
}

// costTolerance returns by how many allocations or system calls per message a run may exceed the run before.
func costTolerance(before Work) float64 { return max(halfEvent, copiedShare*before.Copies.Count) }

// steadyAllocationsRose reports whether the program's own code allocates more often for every message.
//
// The raw count must confirm at least half of the rise, because existing allocations can also become
// steady: own code takes them over from a library, two lines that alternated become one, or a varying
// number happens to be whole. Noise at another call site does not confirm such a rise.
func steadyAllocationsRose(before, after Work) bool {
	steady := after.Steady - before.Steady
	raw := after.Count - before.Count - backgroundRise(before, after)
	return steady-reclassifiedAsSteady(before, after) > costTolerance(before) && raw > max(halfEvent, steady/2)
}

// reclassifiedAsSteady returns the part of the steady count's rise that has no new allocations at its own call site.
// Unchanged code shows such a rise against the lock of an earlier release, which left the allocations of more small
// functions out of the steady count.
func reclassifiedAsSteady(before, after Work) (count float64) {
	baseline := before.amountsBySite()
	for _, site := range after.Sites {
		if old, known := baseline[site.Name]; known {
			newAllocations := max(0, site.Count-old.Count)
			count += max(0, site.Steady-old.Steady-newAllocations)
		}
	}
	return count
}

func (w Work) amountsBySite() map[string]Amount {
	amounts := make(map[string]Amount)
	for _, site := range w.Sites {
		amounts[site.Name] = site.Amount
	}
	return amounts
}

// backgroundRise returns the rise of the raw count at the call sites that both runs have, and that
// have no steady allocation in either. Those sites belong to a library's goroutines, whose noise would hide one
// more allocation.
func backgroundRise(before, after Work) (rise float64) {
	baseline := before.amountsBySite()
	for _, site := range after.Sites {
		old, known := baseline[site.Name]
		if known && old.Steady == 0 && site.Steady == 0 {
			rise += site.Count - old.Count
		}
	}
	return rise
}

// SteadyBytesRose reports whether every message allocates more bytes, in any code. The raw bytes must
// have changed by at least half as much, for the reason given at steadyAllocationsRose.
func SteadyBytesRose(before, after Work) bool {
	slack := allocatedBytesShare*before.SteadyBytes + copiedShare*before.Copies.Bytes + minEventBytes
	high := before.SteadyBytes + slack
	if !SameSize(before, after) {
		steadyPart := before
		steadyPart.Bytes = before.SteadyBytes
		_, high = ByteRange(steadyPart, after)
	}
	steady := after.SteadyBytes - before.SteadyBytes
	raw := math.Abs(after.Bytes - before.Bytes)
	return after.SteadyBytes > high && raw > max(slack, steady/2)
}

// rawCountRose reports whether a rise of the raw count is worth mentioning. Unless both counts are
// whole numbers they include scheduling noise, and must rise by about one event and by half.
func rawCountRose(before, after Work) bool {
	events := after.Count - before.Count
	isExact := isWholeCount(before.Count) && isWholeCount(after.Count)
	isLarge := events > max(1-countTolerance, before.Count/2)
	return events > costTolerance(before) && (isExact || isLarge)
}

// IsAdvisory reports whether c is only reported, and cannot fail a comparison. Work on a message's bytes is never
// advisory. Allocations and system calls are advisory unless costsEnforced is true. Even then a change of their raw
// figures is advisory, because those include scheduling noise, unless repeated runs have confirmed it. System
// calls have only raw figures, which nothing confirms.
func IsAdvisory(kind event.Kind, c Change, costsEnforced bool) bool {
	return kind.IsCost() && (!costsEnforced || !c.By.IsSteady() && !c.IsConfirmed)
}
