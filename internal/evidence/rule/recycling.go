package rule

import "slices"

// The misses of a pool have no steady count, because their number depends on scheduling and garbage
// collection. A pool that stops recycling is told from that noise by the size of the rise, and by
// repeated runs. Call stacks do not identify a miss, because many pools are no sync.Pool or have no function New.

// recyclesLess reports whether after allocates as if a pool had stopped recycling: a tenth more bytes in all than
// before, and at some call site one more allocation for every fifth message. The second condition leaves out a
// few large misses, which any run may have.
func recyclesLess(before, after Work) bool {
	const (
		minByteRise = 0.1 // share of the bytes before the change
		minMisses   = 0.2 // per message
	)
	high := (1+minByteRise)*before.Bytes + copiedShare*before.Copies.Bytes + minEventBytes
	if !SameSize(before, after) {
		_, high = ByteRange(before, after)
	}
	if after.Bytes <= high {
		return false
	}
	counts := make(map[string]float64)
	for _, site := range before.Sites {
		counts[site.Name] += site.Count
	}
	return slices.ContainsFunc(after.Sites, func(site Site) bool { return site.Count-counts[site.Name] > minMisses })
}

// stoppedRecycling reports whether recyclesLess holds for every pair of a run before and a run after, and
// the gap between the sides' allocated bytes is more than half as wide as the range of either side.
func stoppedRecycling(before, after []Work) bool {
	for _, was := range before {
		if slices.ContainsFunc(after, func(is Work) bool { return !recyclesLess(was, is) }) {
			return false
		}
	}
	bytes := Spread{Before: amountsOf(before), After: amountsOf(after)}
	r := bytes.rangesOf(ByBytes)
	return r.gap() > r.width()/2
}
