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

// Snapshot is a [negentropy.Set] of the keys that a [Set] had at one moment in a range of
// time. It never changes and is safe for concurrent use. With keys of one topic, each method but
// Keys takes time in O(log n) of the whole set; with t topics, in O(t log² n) at most. Deleted keys
// take memory while a snapshot with them is in use.
type Snapshot struct {
	trees       []tree // with a key in the range
	first, last cut    // the bounds of the range

	mu     sync.Mutex
	recent []cut // see remember
	oldest int   // index in recent

	room struct { // for the slices of one tree, which saves their allocations
		trees       [1]tree
		first, last [1]int
	}
}

func newSnapshot() *Snapshot {
	s := new(Snapshot)
	s.trees, s.first.ranks, s.last.ranks = s.room.trees[:0], s.room.first[:0], s.room.last[:0]
	return s
}

// add adds the keys from <= i < to of a tree.
func (s *Snapshot) add(t tree, from, to int) {
	if from < to {
		s.trees = append(s.trees, t)
		s.first.ranks = append(s.first.ranks, from)
		s.last = cut{items: s.last.items + to - from, ranks: append(s.last.ranks, to)}
	}
}

// Len returns the number of items.
func (s *Snapshot) Len() int { return s.last.items }

// At returns the i-th item, from 0.
func (s *Snapshot) At(i int) negentropy.Item {
	if i < 0 || i >= s.Len() {
		panic(fmt.Sprintf("storesync: item %d of %d", i, s.Len()))
	}
	var k *message.Key
	if len(s.trees) == 1 {
		k = s.trees[0].at(s.first.ranks[0] + i)
	} else {
		k = s.next(s.cutAt(i))
	}
	return negentropy.Item{Timestamp: uint64(k.Timestamp), ID: k.Hash}
}

// Find returns the number of items below b, which need not be an item.
func (s *Snapshot) Find(b negentropy.Item) int {
	if b.Timestamp > math.MaxInt64 {
		return s.Len()
	}
	k := message.Key{Timestamp: int64(b.Timestamp), Hash: b.ID}
	if len(s.trees) == 1 {
		return min(max(s.trees[0].rank(&k)-s.first.ranks[0], 0), s.Len())
	}
	return s.remember(s.cutBelow(&k, s.first, s.last)).items
}

// Fingerprint returns the fingerprint of the items from <= i < to.
func (s *Snapshot) Fingerprint(from, to int) negentropy.Fingerprint {
	if from < 0 || from > to || to > s.Len() {
		panic(fmt.Sprintf("storesync: items %d to %d of %d", from, to, s.Len()))
	}
	var sum negentropy.Sum
	if len(s.trees) == 1 {
		s.trees[0].addTo(&sum, s.first.ranks[0]+from, s.first.ranks[0]+to)
		return sum.Fingerprint(to - from)
	}
	low, high := s.cutAt(from), s.cutAt(to)
	for t := range s.trees {
		s.trees[t].addTo(&sum, low.ranks[t], high.ranks[t])
	}
	return sum.Fingerprint(to - from)
}

// sortedAtOnce is how many keys Keys collects from the trees and sorts.
const sortedAtOnce = 4096

// Keys yields the keys of the items in ascending order.
func (s *Snapshot) Keys() iter.Seq[message.Key] {
	return func(yield func(message.Key) bool) {
		if len(s.trees) == 1 {
			s.trees[0].each(s.first.ranks[0], s.last.ranks[0], yield)
			return
		}
		var keys []message.Key
		for low := s.first; low.items < s.Len(); keys = keys[:0] {
			high := s.cutAt(min(low.items+sortedAtOnce, s.Len()))
			for t := range s.trees {
				s.trees[t].each(low.ranks[t], high.ranks[t], func(k message.Key) bool { keys = append(keys, k); return true })
			}
			slices.SortFunc(keys, message.Key.Compare)
			for _, k := range keys {
				if !yield(k) {
					return
				}
			}
			low = high
		}
	}
}
