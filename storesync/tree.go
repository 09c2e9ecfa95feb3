package storesync

import (
	"bytes"
	"slices"
	"sort"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

// Capacities of a tree node's slices. Each slice takes just under 4,864 bytes, a size class of Go's allocator.
const (
	maxLeafKeys = 121
	maxChildren = 35
)

// tree is a node of a copy-on-write B+tree of keys. It is either a leaf, with a slice of keys in ascending
// order, or a branch, with a slice of children of equal height.
//
// A snapshot copies only the root, so it shares all slices with the Set. Taking a snapshot increments the Set's
// version, and a slice from an earlier version is copied before it is changed. So a snapshot never changes,
// and each slice is copied at most once between two snapshots.
type tree struct {
	// low is the separator key between this node and its left sibling: it is greater than all keys of the sibling,
	// and at most this node's first key. The first child of a branch has no left sibling, and its low is ignored.
	low message.Key

	numKeys  int            // number of keys in the whole subtree
	sum      negentropy.Sum // sum of the hashes of those keys
	version  uint64         // the Set's version when keys or children was allocated; 0 before that
	keys     []message.Key  // only in a leaf
	children []tree         // only in a branch, which has at least one child and no empty child
}

// copyForWrite gives t its own copy of its slice, unless the slice was allocated in the given version.
func (t *tree) copyForWrite(version uint64) {
	if t.version == version {
		return
	}
	t.version = version
	if t.children == nil {
		t.keys = append(make([]message.Key, 0, maxLeafKeys), t.keys...)
	} else {
		t.children = append(make([]tree, 0, maxChildren), t.children...)
	}
}

// less reports whether a sorts before b.
func less(a, b *message.Key) bool {
	if a.Timestamp != b.Timestamp {
		return a.Timestamp < b.Timestamp
	}
	return bytes.Compare(a.Hash[:], b.Hash[:]) < 0
}

// rankInLeaf returns the number of keys below k. t must be a leaf.
func (t *tree) rankInLeaf(k *message.Key) int {
	return sort.Search(len(t.keys), func(i int) bool { return !less(&t.keys[i], k) })
}

// childIndex returns the index of the child in which k belongs. t must be a branch.
func (t *tree) childIndex(k *message.Key) int {
	return sort.Search(len(t.children)-1, func(i int) bool { return less(k, &t.children[i+1].low) })
}

// has reports whether k is in t.
func (t *tree) has(k *message.Key) bool {
	for t.children != nil {
		t = &t.children[t.childIndex(k)]
	}
	i := t.rankInLeaf(k)
	return i < len(t.keys) && t.keys[i] == *k
}

// rank returns the number of keys below k.
func (t *tree) rank(k *message.Key) int {
	below := 0
	for t.children != nil {
		c := t.childIndex(k)
		for i := range c {
			below += t.children[i].numKeys
		}
		t = &t.children[c]
	}
	return below + t.rankInLeaf(k)
}

// at returns the i-th key.
func (t *tree) at(i int) *message.Key {
	for t.children != nil {
		c := 0
		for ; i >= t.children[c].numKeys; c++ {
			i -= t.children[c].numKeys
		}
		t = &t.children[c]
	}
	return &t.keys[i]
}

// addHashesTo adds to sum the hashes of the keys with indexes from <= i < to.
func (t *tree) addHashesTo(sum *negentropy.Sum, from, to int) {
	from, to = max(from, 0), min(to, t.numKeys)
	switch {
	case from >= to:
	case to-from == t.numKeys:
		sum.Merge(t.sum)
	case t.children == nil:
		for i := from; i < to; i++ {
			sum.Add(&t.keys[i].Hash)
		}
	default:
		for i := 0; to > 0; i++ {
			c := &t.children[i]
			c.addHashesTo(sum, from, to)
			from, to = from-c.numKeys, to-c.numKeys
		}
	}
}

// each yields the keys with indexes from <= i < to, and returns false if yield did.
func (t *tree) each(from, to int, yield func(message.Key) bool) bool {
	from, to = max(from, 0), min(to, t.numKeys)
	if from >= to {
		return true
	}
	if t.children == nil {
		for _, k := range t.keys[from:to] {
			if !yield(k) {
				return false
			}
		}
		return true
	}
	for i := 0; to > 0; i++ {
		c := &t.children[i]
		if !c.each(from, to, yield) {
			return false
		}
		from, to = from-c.numKeys, to-c.numKeys
	}
	return true
}

// insert adds k, which is not in t. If t overflows, insert splits t and returns the new right sibling.
// Otherwise it returns an empty tree. isRightmost says that t is the rightmost node of its level.
func (t *tree) insert(k *message.Key, version uint64, isRightmost bool) (right tree) {
	t.copyForWrite(version)
	t.numKeys++
	t.sum.Add(&k.Hash)
	if t.children == nil {
		t.keys, right.keys = insertAt(t.keys, t.rankInLeaf(k), *k, maxLeafKeys, isRightmost)
		if right.keys == nil {
			return tree{}
		}
		right.low = right.keys[0]
	} else {
		i := t.childIndex(k)
		newChild := t.children[i].insert(k, version, isRightmost && i == len(t.children)-1)
		if newChild.numKeys == 0 {
			return tree{}
		}
		t.children, right.children = insertAt(t.children, i+1, newChild, maxChildren, isRightmost)
		if right.children == nil {
			return tree{}
		}
		right.low = right.children[0].low
	}
	right.version = version
	t.recount()
	right.recount()
	return right
}

// insertAt inserts v into s at index i. If s already has maxLen elements, insertAt moves the right half
// into a new slice, right. There is one exception, because keys mostly arrive in ascending order: if v
// goes at the end of the rightmost node, left stays full and right has only v.
func insertAt[T any](s []T, i int, v T, maxLen int, isRightmost bool) (left, right []T) {
	if len(s) < maxLen {
		return slices.Insert(s, i, v), nil
	}
	splitAt := maxLen / 2
	if isRightmost && i == maxLen {
		splitAt = maxLen
	}
	right = append(make([]T, 0, maxLen), s[splitAt:]...)
	clear(s[splitAt:])
	left = s[:splitAt]
	if i < splitAt {
		return slices.Insert(left, i, v), right
	}
	return left, slices.Insert(right, i-splitAt, v)
}

// remove deletes k, which is in t.
func (t *tree) remove(k *message.Key, version uint64) {
	t.copyForWrite(version)
	t.numKeys--
	t.sum.Remove(&k.Hash)
	if t.children == nil {
		i := t.rankInLeaf(k)
		t.keys = slices.Delete(t.keys, i, i+1)
		return
	}
	i := t.childIndex(k)
	t.children[i].remove(k, version)
	if t.children[i].numKeys == 0 {
		t.children = slices.Delete(t.children, i, i+1)
		return
	}
	t.mergeChildren(max(i-1, 0), version)
	t.mergeChildren(i, version)
}

// mergeChildren moves the contents of child i+1 into child i if together they fill at most three quarters of a node.
func (t *tree) mergeChildren(i int, version uint64) {
	if i+1 >= len(t.children) {
		return
	}
	left, right := &t.children[i], &t.children[i+1]
	if left.size()+right.size() > left.capacity()*3/4 {
		return
	}
	left.copyForWrite(version)
	if left.children == nil {
		left.keys = append(left.keys, right.keys...)
	} else {
		firstMoved := len(left.children)
		left.children = append(left.children, right.children...)
		// The first child of right gains a left sibling, so it needs a valid low. Its own low was ignored
		// and may be greater than its first key.
		left.children[firstMoved].low = right.low
	}
	left.numKeys += right.numKeys
	left.sum.Merge(right.sum)
	t.children = slices.Delete(t.children, i+1, i+2)
}

// size returns the number of keys in a leaf, or of children in a branch.
func (t *tree) size() int { return len(t.keys) + len(t.children) }

// capacity returns the largest size that t may have.
func (t *tree) capacity() int {
	if t.children == nil {
		return maxLeafKeys
	}
	return maxChildren
}

// recount recomputes t.numKeys and t.sum from t's keys or children.
func (t *tree) recount() {
	t.numKeys, t.sum = len(t.keys), negentropy.Sum{}
	for i := range t.keys {
		t.sum.Add(&t.keys[i].Hash)
	}
	for i := range t.children {
		t.numKeys += t.children[i].numKeys
		t.sum.Merge(t.children[i].sum)
	}
}
