package segments

import (
	"fmt"
	"io/fs"
	"sync"
)

// Memory keeps segments in memory. It retains the payloads that it is given, without copying them.
type Memory struct {
	mu       sync.RWMutex
	segments map[int64]map[int64][]byte // payloads by segment and offset
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory { return &Memory{segments: make(map[int64]map[int64][]byte)} }

// Append stores payloads back to back, starting at p, as [Dir.Append] does. The payloads must not be
// modified afterwards.
func (m *Memory) Append(p Place, payloads ...[]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.segments == nil {
		return fmt.Errorf("segments: append %d payloads: %w", len(payloads), fs.ErrClosed)
	}
	segment := m.segments[p.Segment]
	if segment == nil {
		segment = make(map[int64][]byte)
		m.segments[p.Segment] = segment
	}
	for _, payload := range payloads {
		segment[p.Offset] = payload
		p.Offset += int64(len(payload))
	}
	return nil
}

// Read returns the payload at p, which is shared and must not be modified. The error
// wraps ErrDamaged if there is no payload of p.Length bytes at p.
func (m *Memory) Read(p Place) ([]byte, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	payload := m.segments[p.Segment][p.Offset]
	if payload == nil || int64(len(payload)) != p.Length {
		return nil, fmt.Errorf("segments: read segment %d: %w: no payload of %d bytes at %d", p.Segment, ErrDamaged, p.Length, p.Offset)
	}
	return payload, nil
}

// Forget deletes the payloads that begin at places.
func (m *Memory) Forget(places ...Place) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range places {
		delete(m.segments[p.Segment], p.Offset)
		if len(m.segments[p.Segment]) == 0 {
			delete(m.segments, p.Segment)
		}
	}
}

// Close deletes all payloads. Appends fail from then on; a second Close returns
// nil.
func (m *Memory) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.segments = nil
	return nil
}
