package filter

import (
	"sync/atomic"

	"github.com/msgpath/msgpath/internal/base/fifo"
)

// A backlog bounds the bytes in the queues of all peers together. Many slow peers with different topics could each
// fill their own queue, so the byte limit per peer is lowered while the total is high.
type backlog struct {
	maxBytesPerPeer int64        // Options.QueueBytes; 0 means no limit
	minMessages     int          // this many messages may wait for a peer even if they exceed the byte limit
	totalBytes      atomic.Int64 // size of all queued messages; a message in several queues counts once
}

// While a backlog's totalBytes is at least crowdedFullQueues times maxBytesPerPeer, the byte limit of each peer is
// divided by crowdedLimitDivisor.
const (
	crowdedFullQueues   = 32
	crowdedLimitDivisor = 16
)

// A queue holds the frames that wait to be pushed to one peer.
type queue struct {
	backlog *backlog
	frames  *fifo.Queue[*frame]
	bytes   atomic.Int64 // total size of the messages in frames
}

// newQueue returns a queue for up to capacity frames, whose bytes count towards b's total.
func (b *backlog) newQueue(capacity int) *queue {
	return &queue{backlog: b, frames: fifo.New[*frame](capacity)}
}

// push appends f to q if there is room, and reports whether it did. An empty queue accepts a message of any size.
func (q *queue) push(f *frame) bool {
	b := q.backlog
	size := int64(len(f.data))
	maxBytes := b.maxBytesPerPeer
	if b.totalBytes.Load() >= crowdedFullQueues*maxBytes {
		maxBytes /= crowdedLimitDivisor
	}
	if f.queueRefs.Add(1) == 1 {
		b.totalBytes.Add(size)
	}
	queuedBytes := q.bytes.Add(size)
	fits := b.maxBytesPerPeer == 0 || queuedBytes <= maxBytes || queuedBytes == size || q.frames.Len() < b.minMessages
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

// release undoes push's accounting for f, which has left q or did not fit.
func (q *queue) release(f *frame) {
	size := int64(len(f.data))
	q.bytes.Add(-size)
	if f.queueRefs.Add(-1) == 0 {
		q.backlog.totalBytes.Add(-size)
	}
}
