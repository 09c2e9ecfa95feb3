package filter

import "sync/atomic"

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

// enqueue reports whether the queue of sub has taken f. An empty one takes a message of any size.
func (b *backlog) enqueue(sub *subscriber, f *frame) bool {
	size, room := int64(len(f.data)), b.perPeer
	if b.total.Load() >= crowdedQueues*room {
		room /= crowdedShare
	}
	if f.holders.Add(1) == 1 {
		b.total.Add(size)
	}
	queued := sub.queuedBytes.Add(size)
	fits := b.perPeer == 0 || queued <= room || queued == size || sub.queue.Len() < b.assured
	if fits && sub.queue.Push(f) {
		return true
	}
	b.release(sub, f)
	return false
}

// release notes that f does not wait for sub any more.
func (b *backlog) release(sub *subscriber, f *frame) {
	size := int64(len(f.data))
	sub.queuedBytes.Add(-size)
	if f.holders.Add(-1) == 0 {
		b.total.Add(-size)
	}
}
