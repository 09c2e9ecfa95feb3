package relay

import (
	"maps"
	"slices"
)

// Topics returns the topics that are joined now, in ascending order.
func (r *Relay) Topics() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Sorted(maps.Keys(r.topics))
}
