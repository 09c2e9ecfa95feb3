package rule

import (
	"math"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// Tolerances of allocations, traced or sampled, and of system calls.
const (
	halfEvent               = 0.5  // events per message; halfway between no change and one more event
	allocatedBytesTolerance = 0.02 // share of the bytes before the change
	// tolerancePerCopy widens the tolerances for long iterations. An iteration with thousands of copies takes so long
	// that timers and garbage collections occur in every iteration. So each copy allows this many more allocations, and
	// each copied byte this many more allocated bytes.
	tolerancePerCopy = 0.001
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

// costTolerance returns how many more allocations or system calls per message than in before are tolerated.
func costTolerance(before Work) float64 { return max(halfEvent, tolerancePerCopy*before.Copies.Count) }

// steadyAllocationsRose reports whether the traced program's own code allocates more often for every message.
//
// The steady count has only the allocations that every message makes, so it can rise without any new allocation: an
// allocation moves from a library into the program, two lines that each allocated for some of the messages are merged,
// or a varying count happens to be a whole number. So the raw count, which has all allocations, must rise by more than
// half as much as the steady count. Changes that backgroundRise attributes to noise do not count towards that.
func steadyAllocationsRose(before, after Work) bool {
	steadyRise := after.Steady - before.Steady
	rawRise := after.Count - before.Count - backgroundRise(before, after)
	return steadyRise-reclassifiedAsSteady(before, after) > costTolerance(before) &&
		rawRise > max(halfEvent, steadyRise/2)
}

// reclassifiedAsSteady returns by how much the steady counts of call sites rose beyond their raw counts. Those
// allocations are not new, but were not classified as steady before. This happens when unchanged code is compared with
// a lock file (stored counts) from an earlier msgpath, which excluded more small functions from the steady count.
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

// backgroundRise returns the rise of the raw count at the call sites that both runs have, and that have no steady
// allocation in either. Such sites belong to a library's goroutines. Their counts vary by chance, which could hide one
// new allocation elsewhere.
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

// SteadyBytesRose reports whether every message allocates more bytes, in the program or its libraries. The total bytes
// must have changed by more than half as much as the steady bytes, for the reason given at steadyAllocationsRose.
func SteadyBytesRose(before, after Work) bool {
	slack := allocatedBytesTolerance*before.SteadyBytes + tolerancePerCopy*before.Copies.Bytes + minEventBytes
	maxSteadyBytes := before.SteadyBytes + slack
	if !SameSize(before, after) {
		steadyPart := before
		steadyPart.Bytes = before.SteadyBytes
		_, maxSteadyBytes = ByteRange(steadyPart, after)
	}
	steadyRise := after.SteadyBytes - before.SteadyBytes
	rawChange := math.Abs(after.Bytes - before.Bytes)
	return after.SteadyBytes > maxSteadyBytes && rawChange > max(slack, steadyRise/2)
}

// rawCountRose reports whether the raw count rose enough to be reported. Unless both counts are whole numbers, they
// include scheduling noise. The rise must then be about one event per message or more, and over 50 %.
func rawCountRose(before, after Work) bool {
	rise := after.Count - before.Count
	isExact := isWholeCount(before.Count) && isWholeCount(after.Count)
	isLarge := rise > max(1-countTolerance, before.Count/2)
	return rise > costTolerance(before) && (isExact || isLarge)
}

// IsAdvisory reports whether the change c is only reported, and cannot fail a comparison. Only changes in allocations
// and system calls can be advisory, and all of those are if costsEnforced is false. If it is true, a change is advisory
// if it shows only in the raw figures, which include scheduling noise, and repeated runs have not confirmed it. That
// covers every change in system calls, which have no steady figures and are never confirmed.
func IsAdvisory(kind event.Kind, c Change, costsEnforced bool) bool {
	return kind.IsCost() && (!costsEnforced || !c.By.IsSteady() && !c.IsConfirmed)
}
