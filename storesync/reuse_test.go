package storesync

import (
	"slices"
	"testing"
)

// When a tree node splits, the left half keeps the backing array. Stale children there would pin deleted keys.
func TestSplitLeavesNothingInTheSpareCapacity(t *testing.T) {
	full := slices.Repeat([]tree{{numKeys: 1}}, maxChildren)
	left, _ := insertAt(full, 0, tree{numKeys: 1}, maxChildren, false)
	if slices.ContainsFunc(left[len(left):cap(left)], func(stale tree) bool { return stale.numKeys > 0 }) {
		t.Error("a tree that has moved to the right half is still in the left one's array")
	}
}
