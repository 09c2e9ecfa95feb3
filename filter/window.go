package filter

import (
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/identity"
)

// A window keeps a message from being pushed twice within ttl. Server.Match calls markDue to mark a message as due to
// be pushed, and Server.Push calls takeDue before it pushes. The window remembers each marked message for ttl, but at
// most maxMessages of them.
type window struct {
	ttl         time.Duration
	maxMessages int

	mu        sync.Mutex
	due       map[identity.ID]bool // true from markDue until takeDue, then false until the message is forgotten
	marked    []dueMark            // the keys of due, oldest first
	forgotten uint64               // messages forgotten early, because there were too many
}

type dueMark struct {
	id identity.ID
	at time.Time
}

func newWindow(ttl time.Duration, maxMessages int) *window {
	return &window{ttl: ttl, maxMessages: maxMessages, due: make(map[identity.ID]bool)}
}

// markDue makes a message due. It returns false if the window remembers the message
// already.
func (w *window) markDue(id identity.ID, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.marked) > 0 && now.Sub(w.marked[0].at) >= w.ttl {
		w.forgetOldest()
	}
	if _, known := w.due[id]; known {
		return false
	}
	if len(w.marked) == w.maxMessages {
		w.forgetOldest()
		w.forgotten++
	}
	w.due[id] = true
	w.marked = append(w.marked, dueMark{id, now})
	return true
}

func (w *window) forgetOldest() {
	delete(w.due, w.marked[0].id)
	w.marked = w.marked[1:]
}

// takeDue reports whether a message is due, and clears that state, so that the message is pushed once.
func (w *window) takeDue(id identity.ID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.due[id] {
		return false
	}
	w.due[id] = false
	return true
}

// forgottenEarly returns how many messages were forgotten because there were too many.
func (w *window) forgottenEarly() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.forgotten
}
