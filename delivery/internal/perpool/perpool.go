package perpool

import (
	"runtime"
	"sync"
	"weak"
)

// Map holds one *V for each connection pool of type P, until that pool is garbage collected. The zero Map is ready to
// use, and safe for concurrent use.
type Map[P, V any] struct{ values sync.Map }

// Share returns the value that is stored for pool. If there is none yet, Share stores and returns initial. A value must
// not refer to its pool, or the pool would never be collected.
func (m *Map[P, V]) Share(pool *P, initial *V) *V {
	if pool == nil {
		return initial
	}
	key := weak.Make(pool)
	value, known := m.values.LoadOrStore(key, initial)
	if !known {
		runtime.AddCleanup(pool, func(key weak.Pointer[P]) { m.values.Delete(key) }, key)
	}
	return value.(*V)
}
