package storesync

import (
	"math/rand/v2"
	"slices"

	"github.com/msgpath/msgpath/message"
)

// cut is a place between two items of a snapshot. Cuts let the trees of several topics be read as
// one sorted sequence, without a merged copy. A cut is never changed.
type cut struct {
	items int   // of the snapshot below the cut
	ranks []int // for each tree, the number of its keys below the cut
}

// recentCuts is how many cuts a snapshot remembers: more than Negentropy needs to split a range.
const recentCuts = 64

// remember keeps c for cutAt, and returns it. Negentropy asks for items near those that it has
// just asked for.
func (s *Snapshot) remember(c cut) cut {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.recent) < recentCuts {
		s.recent = append(s.recent, c)
	} else {
		s.recent[s.oldest], s.oldest = c, (s.oldest+1)%recentCuts
	}
	return c
}

// around returns the nearest known cuts with low.items <= i <= high.items.
func (s *Snapshot) around(i int) (low, high cut) {
	s.mu.Lock()
	defer s.mu.Unlock()
	low, high = s.first, s.last
	for _, c := range s.recent {
		if low.items < c.items && c.items <= i {
			low = c
		}
		if i <= c.items && c.items < high.items {
			high = c
		}
	}
	return low, high
}

// cutAt returns the cut with i items below it. It is quickselect over the trees.
func (s *Snapshot) cutAt(i int) cut {
	low, high := s.around(i)
	switch i {
	case low.items:
		return low
	case high.items:
		return high
	}
	for low.items < i {
		t, pivot := 0, rand.IntN(high.items-low.items)
		for ; pivot >= high.ranks[t]-low.ranks[t]; t++ {
			pivot -= high.ranks[t] - low.ranks[t]
		}
		c := s.cutBelow(s.trees[t].at(low.ranks[t]+pivot), low, high)
		if c.items >= i {
			if high = c; c.items == i {
				low = c
			}
			continue
		}
		c.items++ // the pivot is below the cut too
		c.ranks[t]++
		low = c
	}
	return s.remember(low)
}

// cutBelow returns the cut below k, or the nearest one from low to high.
func (s *Snapshot) cutBelow(k *message.Key, low, high cut) cut {
	c := cut{items: low.items, ranks: slices.Clone(low.ranks)}
	for t, from := range low.ranks {
		if to := high.ranks[t]; from < to {
			c.ranks[t] = min(max(s.trees[t].rank(k), from), to)
			c.items += c.ranks[t] - from
		}
	}
	return c
}

// next returns the first key above c, which is not the last cut, and remembers the cut above that key.
func (s *Snapshot) next(c cut) (first *message.Key) {
	in := 0
	for t, rank := range c.ranks {
		if rank == s.last.ranks[t] {
			continue
		}
		if k := s.trees[t].at(rank); first == nil || less(k, first) {
			first, in = k, t
		}
	}
	above := cut{items: c.items + 1, ranks: slices.Clone(c.ranks)}
	above.ranks[in]++
	s.remember(above)
	return first
}
