package perpool

import (
	"runtime"
	"sync"
	"weak"
)

// Map has a V for each pool that has not been garbage collected. The zero value is ready, and safe for concurrent use.
type Map[P, V any] struct{ values sync.Map }

// Share returns the value of pool. If pool has none yet, Share stores and returns first. A value must not refer to
// its pool.
func (m *Map[P, V]) Share(pool *P, first *V) *V {
	if pool == nil {
		return first
	}
	key := weak.Make(pool)
	value, known := m.values.LoadOrStore(key, first)
	if !known {
		runtime.AddCleanup(pool, func(key weak.Pointer[P]) { m.values.Delete(key) }, key)
	}
	return value.(*V)
}
