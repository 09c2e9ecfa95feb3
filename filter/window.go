package filter

import (
	"sync"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// An identity tells messages apart also if their hashes collide. [message.WakuSHA256] joins
// pubsub topic, payload, content topic and meta without their lengths, so messages with one
// hash differ only in where these fields end. The length of meta follows from the others.
type identity struct {
	hash                         message.Hash
	topic, payload, contentTopic uint32 // lengths
}

func identify(hash message.Hash, topic string, m *pb.WakuMessage) identity {
	return identity{hash, uint32(len(topic)), uint32(len(m.GetPayload())), uint32(len(m.GetContentTopic()))}
}

// window remembers which messages became due to be pushed within a time, so that no
// message is pushed twice. It remembers a bounded number of them.
type window struct {
	length time.Duration
	most   int

	mu        sync.Mutex
	due       map[identity]bool // false once takeDue has returned the message
	marked    []mark            // the messages of due, the oldest first
	forgotten uint64            // messages forgotten early, because there were too many
}

type mark struct {
	id identity
	at time.Time
}

func newWindow(length time.Duration, most int) *window {
	return &window{length: length, most: most, due: make(map[identity]bool)}
}

// markDue makes a message due. It returns false if the window remembers the message
// already.
func (w *window) markDue(id identity, now time.Time) bool {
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
func (w *window) takeDue(id identity) bool {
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
