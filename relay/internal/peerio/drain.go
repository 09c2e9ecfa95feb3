package peerio

import (
	"context"
	"time"
)

// How long a Host that drains waits for its peers.
const (
	DrainTime = 13 * time.Second // in all

	// A peer that reads slowly looks like one that is dead. After its last write, a link gets
	// time for the messages that the peer may not have read.
	LeastReadTime   = 3 * time.Second
	messageReadTime = 5 * time.Millisecond
)

// Drain writes what is queued for the peers, ends the streams to them, and waits until they have read these
// to the end: closing a connection loses what it still has to send. Nothing is sent afterwards.
func (h *Host) Drain() {
	ctx, cancel := context.WithTimeout(h.ctx, DrainTime)
	defer cancel()
	h.mu.Lock()
	h.draining = true
	h.mu.Unlock()
	links := h.allLinks()
	for _, l := range links {
		h.endUnclaimed(l)
		l.finish()
	}
	for _, l := range links {
		if unread := l.await(ctx); unread > 0 {
			h.opts.Logger.Warn("peer may miss the last messages: it has not read to the end", "peer", l.peer)
		}
		l.stopped.Store(true)
		l.end()
	}
	h.writers.Wait()
}

// await waits for the end of a link that is finishing. If it gives up, it returns how many messages the peer
// may not have read.
func (l *link) await(ctx context.Context) (unread int) {
	for l.ctx.Err() == nil {
		l.mu.Lock()
		unread = l.unreadAt(time.Now())
		left := time.Until(l.moved) + LeastReadTime + time.Duration(unread)*messageReadTime
		l.mu.Unlock()
		if left <= 0 || ctx.Err() != nil {
			return unread
		}
		select {
		case <-time.After(left):
		case <-l.ctx.Done():
		case <-ctx.Done():
		}
	}
	return 0
}
