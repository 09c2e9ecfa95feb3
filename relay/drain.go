package relay

import (
	"context"
	"time"
)

// How long a Relay that ends waits for its peers.
const (
	drainTime = 13 * time.Second // in all

	// A peer that reads slowly looks like one that is dead. Once its queue is written, it gets
	// time for the messages that it may not have read.
	leastReadTime   = 3 * time.Second
	messageReadTime = 5 * time.Millisecond
)

// drain writes what is queued for the peers, ends the streams to them, and waits until they
// have read these to the end: closing a connection loses what it still has to send.
//
// It comes before the topics are left. Peers that are told of a leave refuse this node's
// return to their meshes for a while, and the node may be restarting.
func (r *Relay) drain() {
	ctx, cancel := context.WithTimeout(r.ctx, drainTime)
	defer cancel()
	// gossipsub replaces the streams that end here, and would send the leave on the new ones.
	defer r.outbound.muted.Store(true)
	r.gossip.GetTopics() // a turn of the event loop: what it has accepted is queued now
	links, again := r.outbound.flushing()
	for again != nil && pause(ctx, idleTime/10, again) == nil {
		links, again = r.outbound.flushing()
	}

	flushed := time.Now()
	for l := range links {
		go l.finish()
	}
	for l, unread := range links {
		deadline := flushed.Add(leastReadTime + time.Duration(unread)*messageReadTime)
		_ = pause(ctx, time.Until(deadline), l.ctx.Done())
		if l.ctx.Err() == nil && unread > 0 {
			r.opts.Logger.Warn("peer may miss the last messages: it has not read to the end", "peer", l.peer)
		}
	}
}
