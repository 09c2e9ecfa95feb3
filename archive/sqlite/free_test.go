package sqlite

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
)

func skipWithoutHoles(t *testing.T) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux frees a part of a file")
	}
}

// twoClocks returns the timestamp of message i. Two publishers take turns, and the second one's clock is ahead by skew.
func twoClocks(i, skew int) int64 { return int64(1 + i + i%2*skew) }

// oldestFirst returns the numbers of n messages in the order in which the retention deletes them.
func oldestFirst(n int, timestamp func(i int) int64) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(timestamp(a), timestamp(b)) })
	return order
}

// With clock skew, deletes reach the second segment before the first is quite empty. The deleted byte ranges (gaps) of
// the first must merge, so that punching a single hole in its file frees them.
func TestGapsMergeDespiteClockSkew(t *testing.T) {
	const size, perSegment = 6000, 2000
	var g gaps
	for _, i := range oldestFirst(2*perSegment, func(i int) int64 { return twoClocks(i, 200) })[:perSegment+1] {
		g.add(segments.Place{Segment: int64(1 + i/perSegment), Offset: int64(i % perSegment * size), Length: size})
	}
	holes := g.takeLargest(perSegment*size/2, maxExtraHoles)
	if len(holes) != 1 || holes[0].Length < 0.9*perSegment*size {
		t.Errorf("%d holes, the first %+v, want one for most of a segment", len(holes), holes[0])
	}
}

// In any order of deletes, a hole must span exactly the range between two remaining payloads. A shorter one would not
// free the disk blocks that deleted neighbours share.
func TestHolesEndAtStoredPayloads(t *testing.T) {
	const size, n = 10, 300
	r := rand.New(rand.NewPCG(1, 1))
	var g gaps
	var deleted, covered [n]bool
	for _, i := range r.Perm(n) {
		g.add(segments.Place{Segment: 1, Offset: int64(i * size), Length: size})
		deleted[i] = true
		for _, hole := range g.takeLargest(5*size, r.IntN(3)) {
			from, to := hole.Offset/size, hole.End()/size
			if slices.Contains(deleted[from:to], false) {
				t.Fatalf("the hole %+v covers a stored payload", hole)
			}
			if from > 0 && deleted[from-1] || to < n && deleted[to] {
				t.Fatalf("the hole %+v ends at a deleted payload", hole)
			}
			for j := from; j < to; j++ {
				covered[j] = true
			}
		}
		var unfreed int64
		for j := range n {
			if deleted[j] && !covered[j] {
				unfreed += size
			}
		}
		if g.unfreed != unfreed {
			t.Fatalf("%d bytes count as unfreed, want %d", g.unfreed, unfreed)
		}
	}
}

// The gaps of a removed segment are forgotten. They would take memory, and count as bytes still to be freed.
func TestGapsOfRemovedSegmentAreForgotten(t *testing.T) {
	d := openFile(t, tinyLimits, newName(t))
	rows := tinyRows(8) // bytes per segment: 8+9+10, 11+12, 13+14, 15
	mustInsert(t, d, rows)
	mustDelete(t, d, rows[:2])
	mustDelete(t, d, rows[2:4])
	if len(d.gaps.bySegment) != 1 || d.gaps.unfreed != 11 {
		t.Errorf("gaps %+v, want only the 11 bytes of the second segment", d.gaps)
	}
}

// If no two deleted payloads are adjacent, each needs its own hole. A Delete punches a bounded number of holes, yet
// leaves at most one segment's worth unfreed.
func TestOneDeletePunchesFewHoles(t *testing.T) {
	skipWithoutHoles(t)
	const size, perSegment, n, batch = 8, 1000, 2400, 50
	name := newName(t)
	d := openFile(t, Options{inlineBytes: 1, segmentBytes: perSegment * size}, name)
	var rows, toDelete, kept []archive.Row
	for i := range n {
		row := archivetest.Numbered(uint64(i+1), int64(i), size) // no payload is all zeros
		rows = append(rows, row)
		if i%2 == 0 {
			toDelete = append(toDelete, row)
		} else {
			kept = append(kept, row)
		}
	}
	mustInsert(t, d, rows)
	countHoles := func() (holes int) {
		for _, segment := range listDir(t, PayloadDir(name)) {
			data, err := os.ReadFile(filepath.Join(PayloadDir(name), segment))
			must(t, err)
			for payload := range slices.Chunk(data, size) {
				if bytes.Equal(payload, make([]byte, size)) {
					holes++
				}
			}
		}
		return holes
	}
	deleted, before := 0, 0
	for some := range slices.Chunk(toDelete, batch) {
		mustDelete(t, d, some)
		deleted += len(some)
		after := countHoles()
		if after-before > batch+maxExtraHoles {
			t.Errorf("a Delete of %d rows punched %d holes", batch, after-before)
		}
		if deleted-after > perSegment {
			t.Errorf("%d deleted payloads are not freed, more than a segment", deleted-after)
		}
		before = after
	}
	if intact := requireIntact(t, d); len(intact) != len(kept) {
		t.Errorf("%d rows are left, want %d", len(intact), len(kept))
	}
}

// Every 20th message stays, so no segment can be removed. The blocks of the others must be freed, even if clock skew
// puts adjacent payloads into different Deletes.
func TestBlocksAreFreedDespiteClockSkew(t *testing.T) {
	skipWithoutHoles(t)
	skipIfShort(t)
	const size, perSegment, n = 5000, 40, 600
	for name, skew := range map[string]int{"small skew": 10, "skew of several segments": 200} {
		t.Run(name, func(t *testing.T) {
			file := newName(t)
			d := openFile(t, Options{segmentBytes: perSegment * size}, file)
			timestamp := func(i int) int64 {
				if i%20 == 0 {
					return twoClocks(2*n+i, skew)
				}
				return twoClocks(i, skew)
			}
			var rows, byAge []archive.Row
			for i := range n {
				rows = append(rows, archivetest.Numbered(uint64(i), timestamp(i), size))
			}
			for _, i := range oldestFirst(n, timestamp) {
				byAge = append(byAge, rows[i])
			}
			mustInsert(t, d, rows)
			must(t, d.Checkpoint(t.Context()))
			const stay = n / 20
			for some := range slices.Chunk(byAge[:n-stay], 10) {
				mustDelete(t, d, some)
			}
			requireHolds(t, d, byAge[n-stay:])
			// A payload that stays touches three blocks at most, and a segment's worth may be unfreed. The
			// third term is for what the file system needs to record the holes.
			const want = stay*3*segments.Block + perSegment*size + n/perSegment*2*segments.Block
			if used := diskUsage(t, PayloadDir(file)); used > want {
				t.Errorf("%d of %d bytes are still on the disk, want at most %d", used, n*size, want)
			}
		})
	}
}
