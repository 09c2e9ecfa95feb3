package rule

import "slices"

// The misses of a pool have no steady count, because their number depends on scheduling and garbage
// collection. A pool that stops recycling is told from that noise by the size of the rise, and by
// repeated runs. Call stacks cannot tell, because many pools are no sync.Pool or have no function New.

// recyclesLess reports whether a run allocates as if a pool had stopped recycling: a tenth more bytes
// in all, and at some call site once more for every fifth message. The second condition leaves out a
// few large misses, which any run may have.
func recyclesLess(before, after Work) bool {
	const (
		share  = 0.1
		misses = 0.2 // per message
	)
	high := (1+share)*before.Bytes + copiedShare*before.Copies.Bytes + smallestEvent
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
	return slices.ContainsFunc(after.Sites, func(site Site) bool { return site.Count-counts[site.Name] > misses })
}

// stoppedRecycling reports whether every run of one side recycles less than every run of the other, and
// the gap between their allocated bytes is more than half as wide as the range of either side.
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
