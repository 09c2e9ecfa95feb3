package relay

import (
	"context"
	"time"
)

// How long a Relay that ends waits for its peers.
const (
	flushTime = 10 * time.Second // for queues that still move
	drainTime = 3 * time.Second  // and then for the peers to read what was written
)

// drain writes what is queued for the peers, ends the streams to them, and waits until they
// have read these to the end: closing a connection loses what it still has to send.
//
// It comes before the topics are left. Peers that are told of a leave refuse this node's
// return to their meshes for a while, and the node may be restarting.
func (r *Relay) drain() {
	flush, cancel := context.WithTimeout(r.ctx, flushTime)
	defer cancel()
	r.gossip.GetTopics() // a turn of the event loop: what it has accepted is queued now
	links, again := r.outbound.flushing()
	for again != nil && pause(flush, idleTime/10, again) == nil {
		links, again = r.outbound.flushing()
	}

	read, cancel := context.WithTimeout(r.ctx, drainTime)
	defer cancel()
	for _, l := range links {
		go l.finish()
	}
	for _, l := range links {
		select {
		case <-l.ctx.Done():
		case <-read.Done():
		}
	}
}
