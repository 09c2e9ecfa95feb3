package storesync

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"sync"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

var _ negentropy.Set = (*Snapshot)(nil)

// Snapshot is a view of a [Set] at one moment, limited to a time range. It implements [negentropy.Set].
// It never changes and is safe for concurrent use. Each method but Keys takes O(log n) time for
// keys of one topic, and at most O(t log² n) for t topics, where n is the size of the whole set.
// Deleted keys take memory while a snapshot with them is in use.
type Snapshot struct {
	trees []tree // one for each topic that has a key in the time range

	// start and end bound the time range. A cut is a position in the merged order of all trees: for each tree,
	// its ranks field says how many keys lie below that position.
	start, end cut

	mu         sync.Mutex
	recentCuts []cut // cache of recently computed cuts; a ring buffer
	oldestCut  int   // index of the entry of recentCuts to overwrite next

	backing struct { // initial storage, so that a snapshot of one tree allocates no slices
		trees                [1]tree
		startRanks, endRanks [1]int
	}
}

func newSnapshot() *Snapshot {
	s := new(Snapshot)
	s.trees = s.backing.trees[:0]
	s.start.ranks = s.backing.startRanks[:0]
	s.end.ranks = s.backing.endRanks[:0]
	return s
}

// addTree adds the keys of t with indexes from <= i < to.
func (s *Snapshot) addTree(t tree, from, to int) {
	if from < to {
		s.trees = append(s.trees, t)
		s.start.ranks = append(s.start.ranks, from)
		s.end = cut{itemsBelow: s.end.itemsBelow + to - from, ranks: append(s.end.ranks, to)}
	}
}

// Len returns the number of items.
func (s *Snapshot) Len() int { return s.end.itemsBelow }

// At returns the i-th item, from 0.
func (s *Snapshot) At(i int) negentropy.Item {
	if i < 0 || i >= s.Len() {
		panic(fmt.Sprintf("storesync: item %d of %d", i, s.Len()))
	}
	var k *message.Key
	if len(s.trees) == 1 {
		k = s.trees[0].at(s.start.ranks[0] + i)
	} else {
		k = s.keyAbove(s.cutAt(i))
	}
	return negentropy.Item{Timestamp: uint64(k.Timestamp), ID: k.Hash}
}

// Find returns the number of items that sort before b. b need not be in the snapshot.
func (s *Snapshot) Find(b negentropy.Item) int {
	if b.Timestamp > math.MaxInt64 {
		return s.Len()
	}
	k := message.Key{Timestamp: int64(b.Timestamp), Hash: b.ID}
	if len(s.trees) == 1 {
		return min(max(s.trees[0].rank(&k)-s.start.ranks[0], 0), s.Len())
	}
	return s.cacheCut(s.cutBelow(&k, s.start, s.end)).itemsBelow
}

// Fingerprint returns the fingerprint of the items with indexes from <= i < to.
func (s *Snapshot) Fingerprint(from, to int) negentropy.Fingerprint {
	if from < 0 || from > to || to > s.Len() {
		panic(fmt.Sprintf("storesync: items %d to %d of %d", from, to, s.Len()))
	}
	var sum negentropy.Sum
	if len(s.trees) == 1 {
		s.trees[0].addHashesTo(&sum, s.start.ranks[0]+from, s.start.ranks[0]+to)
		return sum.Fingerprint(to - from)
	}
	low, high := s.cutAt(from), s.cutAt(to)
	for t := range s.trees {
		s.trees[t].addHashesTo(&sum, low.ranks[t], high.ranks[t])
	}
	return sum.Fingerprint(to - from)
}

// maxKeysPerSort is the size of the batches in which Snapshot.Keys collects and sorts the keys of several trees.
const maxKeysPerSort = 4096

// Keys yields the keys of the items in ascending order.
func (s *Snapshot) Keys() iter.Seq[message.Key] {
	return func(yield func(message.Key) bool) {
		if len(s.trees) == 1 {
			s.trees[0].each(s.start.ranks[0], s.end.ranks[0], yield)
			return
		}
		var keys []message.Key
		for low := s.start; low.itemsBelow < s.Len(); {
			high := s.cutAt(min(low.itemsBelow+maxKeysPerSort, s.Len()))
			for t := range s.trees {
				s.trees[t].each(low.ranks[t], high.ranks[t], func(k message.Key) bool {
					keys = append(keys, k)
					return true
				})
			}
			slices.SortFunc(keys, message.Key.Compare)
			for _, k := range keys {
				if !yield(k) {
					return
				}
			}
			low = high
			keys = keys[:0]
		}
	}
}
