package fence

import "sync/atomic"

// watched holds the latest loans that end when something happens to their origin. Every read of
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
	entry := &watched[(everWatched.Add(1)-1)%uint32(len(watched))]
	origin := spanOf(l.origin)
	entry.loan = l
	entry.start.Store(origin.start)
	entry.size.Store(origin.size)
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
