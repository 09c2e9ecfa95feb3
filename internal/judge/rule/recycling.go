package rule

import "slices"

// A pool allocates when it has no free object, which is called a miss. The number of misses depends on scheduling and
// garbage collection, so a trace leaves them out of its steady count (the allocations that every message makes). A
// change that stops a pool from recycling objects is distinguished from that noise by the size of the rise, and by
// repeated runs. A miss cannot be recognized by its call stack, because many pools are not a sync.Pool or have no
// function New.

// recyclesLess reports whether after allocates as if a pool had stopped recycling. The total bytes must have risen by
// over 10 %, and some call site must make over one more allocation per five messages. The second condition ignores a
// few large misses, which any run may have.
func recyclesLess(before, after Work) bool {
	const (
		minByteRise = 0.1 // share of the bytes before the change
		minMisses   = 0.2 // per message
	)
	maxBytes := (1+minByteRise)*before.Bytes + tolerancePerCopy*before.Copies.Bytes + minEventBytes
	if !SameSize(before, after) {
		_, maxBytes = ByteRange(before, after)
	}
	if after.Bytes <= maxBytes {
		return false
	}
	oldCounts := make(map[string]float64)
	for _, site := range before.Sites {
		oldCounts[site.Name] += site.Count
	}
	return slices.ContainsFunc(after.Sites, func(site Site) bool { return site.Count-oldCounts[site.Name] > minMisses })
}

// stoppedRecycling reports whether recyclesLess holds for every pair of a run before and a run after, and
// the ranges of allocated bytes before and after are separated by more than half the width of the wider range.
func stoppedRecycling(before, after []Work) bool {
	for _, runBefore := range before {
		if slices.ContainsFunc(after, func(runAfter Work) bool { return !recyclesLess(runBefore, runAfter) }) {
			return false
		}
	}
	spread := Spread{Before: amountsOf(before), After: amountsOf(after)}
	r := spread.rangesOf(ByBytes)
	return r.gap() > r.width()/2
}
