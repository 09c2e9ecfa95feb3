package filter

import (
	"sync/atomic"

	"github.com/msgpath/msgpath/internal/fifo"
)

// A backlog bounds the bytes in the peers' queues. Many slow peers with different topics could each
// fill their own, so all get less room while the queues together hold much.
type backlog struct {
	perPeer int64        // Options.QueueBytes; 0: no bound
	assured int          // so many messages may wait for a peer, whatever their size
	total   atomic.Int64 // of the messages that wait, each counted once
}

const (
	crowdedQueues = 32 // the total, in full queues, from which peers get less
	crowdedShare  = 16 // by which their room is then divided
)

// A queue has frames that wait for one peer.
type queue struct {
	backlog *backlog
	frames  *fifo.Queue[*frame]
	bytes   atomic.Int64 // of the messages in frames
}

// newQueue returns a queue for up to places frames, whose bytes count in b.
func (b *backlog) newQueue(places int) *queue {
	return &queue{backlog: b, frames: fifo.New[*frame](places)}
}

// push reports whether q has taken f. An empty queue takes a message of any size.
func (q *queue) push(f *frame) bool {
	b := q.backlog
	size, room := int64(len(f.data)), b.perPeer
	if b.total.Load() >= crowdedQueues*room {
		room /= crowdedShare
	}
	if f.holders.Add(1) == 1 {
		b.total.Add(size)
	}
	queued := q.bytes.Add(size)
	fits := b.perPeer == 0 || queued <= room || queued == size || q.frames.Len() < b.assured
	if fits && q.frames.Push(f) {
		return true
	}
	q.release(f)
	return false
}

// pop removes and returns the oldest frame, if there is one.
func (q *queue) pop() (*frame, bool) {
	f, ok := q.frames.Pop()
	if ok {
		q.release(f)
	}
	return f, ok
}

// release notes that f does not wait in q any more.
func (q *queue) release(f *frame) {
	size := int64(len(f.data))
	q.bytes.Add(-size)
	if f.holders.Add(-1) == 0 {
		q.backlog.total.Add(-size)
	}
}
