// Package state only declares a type.
package state

import "github.com/msgpath/msgpath/counters"

// A Node has counts.
type Node struct {
	Counts counters.Set
	Notes  int
}
