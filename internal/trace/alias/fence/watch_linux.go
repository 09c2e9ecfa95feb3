package fence

import "sync/atomic"

// watched holds loans that end when something happens to their origin. Every read of
// the program consults it, so it is short and can be searched without the lock.
var (
	watched [64]struct {
		start, size atomic.Uintptr // of the origin
		loan        *loan
	}
	everWatched atomic.Uint32
)

func watch(l *loan) {
	watchMoves() // which slows every copy, so it waits for the first origin
	index := int(everWatched.Add(1) - 1)
	if index >= len(watched) {
		index = evictable()
	}
	entry := &watched[index]
	origin := spanOf(l.origin)
	entry.loan = l
	entry.start.Store(origin.start)
	entry.size.Store(origin.size)
}

// evictable returns the entry of a full table that gives way: a loan that has ended, or else the oldest of
// the most common kind. The last tokens of abandoned Scanners never end, and must not push out a removed copy.
func evictable() int {
	var counts, oldest [len(kindNames)]int
	var commonest kind
	for i := range watched {
		l := watched[i].loan
		if l.ending != notEnded {
			return i
		}
		// Pages are lent in ascending order.
		if counts[l.kind] == 0 || l.pages.start < watched[oldest[l.kind]].loan.pages.start {
			oldest[l.kind] = i
		}
		counts[l.kind]++
		if counts[l.kind] > counts[commonest] {
			commonest = l.kind
		}
	}
	return oldest[commonest]
}

// isWatched reports whether [watching] may find anything. It needs no lock.
func isWatched(s span) bool {
	for i := range min(everWatched.Load(), uint32(len(watched))) {
		if s.overlaps(span{watched[i].start.Load(), watched[i].size.Load()}) {
			return true
		}
	}
	return false
}

// watching returns the loans that have not ended, and whose origin overlaps s. The result is
// an array, padded with nil, because the signal handler cannot allocate.
func watching(s span) (found [len(watched)]*loan) {
	for i := range min(everWatched.Load(), uint32(len(watched))) {
		switch l := watched[i].loan; {
		case l.ending != notEnded:
			watched[i].size.Store(0)
		case s.overlaps(spanOf(l.origin)):
			found[i] = l
		}
	}
	return found
}
