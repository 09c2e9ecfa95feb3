package sqlite

import (
	"cmp"
	"slices"

	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
)

// maxExtraHoles is how many more holes a Delete may punch than it has deleted payloads. Each hole
// is a system call with disk I/O, and inserts wait meanwhile.
const maxExtraHoles = 256

// freeDeleted records the places of deleted payloads, and punches holes in the segments (payload files) once the
// deleted payloads that still take disk space ("unfreed" bytes) exceed the size of a segment. emptied lists the
// segments that have no payloads left. Messages that arrived in timestamp order need no holes, because their whole
// segments are removed before that size is reached. But old messages that arrive late, as from store-sync, are deleted
// while their newer neighbours stay.
func (d *Database) freeDeleted(places []segments.Place, emptied []int64) {
	for _, p := range places {
		d.gaps.add(p)
	}
	for _, segment := range emptied {
		d.gaps.forget(segment)
	}
	limit := d.limits().segmentBytes
	// Fsync the WAL first: otherwise a loss of power could bring back rows without their payloads.
	if d.gaps.unfreed <= limit || d.syncLog() != nil {
		return
	}
	// Free down to half of the limit, so that the next Deletes need no fsync. The cap on the number of holes cannot
	// make the unfreed bytes grow: the len(places) largest gaps hold at least as many bytes as this Delete has added.
	holes := d.gaps.takeLargest(limit/2, len(places)+maxExtraHoles)
	_ = d.segmentDir.Free(holes...) // whatever fails here is freed when its segment is removed
}

// gaps records the deleted ranges of the segments. The zero value has none.
//
// Payloads are deleted by timestamp, which is only roughly their order in a segment, and a file system frees
// only whole blocks. So adjacent ranges are merged, in whatever order they come. A gap also stays after its
// space was freed: when its neighbour is deleted, one hole covers both, including the block that they share.
// There is at most one gap for each stored payload, one for each segment, and one for each large write that
// skipped ahead to a block boundary (see segments.DirectBytes).
type gaps struct {
	bySegment map[int64][]gap // sorted by offset; no two touch
	unfreed   int64           // sum of gap.unfreed over all gaps
}

// A gap is a range of a segment in which all payloads are deleted.
type gap struct {
	offset, end int64
	unfreed     int64 // bytes that no hole has covered yet
}

// add records a deleted payload.
func (g *gaps) add(p segments.Place) {
	if g.bySegment == nil {
		g.bySegment = make(map[int64][]gap)
	}
	list := g.bySegment[p.Segment]
	at, _ := slices.BinarySearchFunc(list, p.Offset, func(other gap, offset int64) int { return cmp.Compare(other.offset, offset) })
	merged := gap{offset: p.Offset, end: p.End(), unfreed: p.Length}
	from, to := at, at
	if at > 0 && list[at-1].end == p.Offset {
		from--
		merged.offset = list[from].offset
		merged.unfreed += list[from].unfreed
	}
	if at < len(list) && list[at].offset == p.End() {
		to++
		merged.end = list[at].end
		merged.unfreed += list[at].unfreed
	}
	g.bySegment[p.Segment] = slices.Replace(list, from, to, merged)
	g.unfreed += p.Length
}

// forget drops the gaps of a segment that is removed.
func (g *gaps) forget(segment int64) {
	for _, gap := range g.bySegment[segment] {
		g.unfreed -= gap.unfreed
	}
	delete(g.bySegment, segment)
}

// takeLargest returns the gaps with the most unfreed bytes and counts them as freed. It stops when at most maxUnfreed
// bytes are unfreed, or after maxHoles gaps. Small gaps can wait: they are likely to grow, or to be removed with
// their segment.
func (g *gaps) takeLargest(maxUnfreed int64, maxHoles int) (holes []segments.Place) {
	type candidate struct {
		segment int64
		*gap
	}
	var candidates []candidate
	for segment, list := range g.bySegment {
		for i := range list {
			if list[i].unfreed > 0 {
				candidates = append(candidates, candidate{segment, &list[i]})
			}
		}
	}
	slices.SortFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.unfreed, a.unfreed), cmp.Compare(a.segment, b.segment), cmp.Compare(a.offset, b.offset))
	})
	for _, c := range candidates {
		if g.unfreed <= maxUnfreed || len(holes) == maxHoles {
			break
		}
		holes = append(holes, segments.Place{Segment: c.segment, Offset: c.offset, Length: c.end - c.offset})
		g.unfreed -= c.unfreed
		c.unfreed = 0
	}
	return holes
}
