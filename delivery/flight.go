package delivery

import (
	"sync"
	"time"

	"github.com/msgpath/msgpath/message"
)

// flight is the bounded set of messages that this process has published and expects a peer to
// confirm soon. It is safe for concurrent use.
type flight struct {
	limit int

	mu       sync.Mutex
	messages map[int64]flying
	room     chan struct{} // closed and replaced when a message leaves
	newest   time.Time     // latest departure of a confirmed message
	landed   time.Time     // when a message was last confirmed
}

type flying struct {
	topic    string
	key      message.Key
	departed time.Time // zero while it is being published
}

func newFlight(limit int) *flight {
	return &flight{limit: limit, messages: make(map[int64]flying), room: make(chan struct{})}
}

// add returns nil if the message has a place, and else a channel that is closed when one may be free.
func (f *flight) add(id int64, topic string, key message.Key) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.messages[id]; ok {
		return nil
	}
	if len(f.messages) >= f.limit {
		return f.room
	}
	f.messages[id] = flying{topic: topic, key: key}
	return nil
}

// depart notes that a message was published, and reports whether it has a place.
func (f *flight) depart(id int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	m, ok := f.messages[id]
	if ok && m.departed.IsZero() {
		m.departed = time.Now()
		f.messages[id] = m
	}
	return ok
}

func (f *flight) remove(ids ...int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := len(f.messages)
	for _, id := range ids {
		delete(f.messages, id)
	}
	if len(f.messages) < before {
		close(f.room)
		f.room = make(chan struct{})
	}
}

// confirm removes messages that have arrived.
func (f *flight) confirm(ids []int64) {
	f.mu.Lock()
	for _, id := range ids {
		if m, ok := f.messages[id]; ok {
			f.landed = time.Now()
			if m.departed.After(f.newest) {
				f.newest = m.departed
			}
		}
	}
	f.mu.Unlock()
	f.remove(ids...)
}

// published returns the messages that have departed, by id.
func (f *flight) published() map[int64]flying {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make(map[int64]flying, len(f.messages))
	for id, m := range f.messages {
		if !m.departed.IsZero() {
			all[id] = m
		}
	}
	return all
}

// lostBefore returns the departure before which messages are taken for lost: much later ones have
// overtaken them, or none has arrived for a while. Age alone says nothing, since a slow peer reads a
// long queue.
func (f *flight) lostBefore(patience time.Duration) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.landed) > patience {
		return time.Now().Add(-patience)
	}
	return f.newest.Add(-patience)
}

// underway reports whether a message is in flight and did not depart before a time.
func (f *flight) underway(id int64, lostBefore time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	m, ok := f.messages[id]
	return ok && (m.departed.IsZero() || !m.departed.Before(lostBefore))
}
