package filter

import (
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/identity"
)

// window remembers which messages became due to be pushed within a time, so that no
// message is pushed twice. It remembers a bounded number of them.
type window struct {
	length time.Duration
	most   int

	mu        sync.Mutex
	due       map[identity.ID]bool // false once takeDue has returned the message
	marked    []mark               // the messages of due, the oldest first
	forgotten uint64               // messages forgotten early, because there were too many
}

type mark struct {
	id identity.ID
	at time.Time
}

func newWindow(length time.Duration, most int) *window {
	return &window{length: length, most: most, due: make(map[identity.ID]bool)}
}

// markDue makes a message due. It returns false if the window remembers the message
// already.
func (w *window) markDue(id identity.ID, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.marked) > 0 && now.Sub(w.marked[0].at) >= w.length {
		w.forgetOldest()
	}
	if _, known := w.due[id]; known {
		return false
	}
	if len(w.marked) == w.most {
		w.forgetOldest()
		w.forgotten++
	}
	w.due[id] = true
	w.marked = append(w.marked, mark{id, now})
	return true
}

func (w *window) forgetOldest() {
	delete(w.due, w.marked[0].id)
	w.marked = w.marked[1:]
}

// takeDue reports whether a message is due. The message is not due afterwards.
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
