package peerio

import (
	"context"
	"time"
)

// These durations limit how long Drain waits for the peers.
const (
	DrainTimeout = 13 * time.Second // for all peers together

	// Drain cannot tell a peer that reads slowly from a dead one. So after its last write to a peer, it waits for up to
	// MinReadTimeout, plus readTimePerMessage for each message that the peer may not have read.
	MinReadTimeout     = 3 * time.Second
	readTimePerMessage = 5 * time.Millisecond
)

// Drain writes what is queued for the peers, closes the streams to them, and waits until the peers have read to the
// end, because closing a connection loses what it still has to send. Nothing is sent afterwards.
func (h *Host) Drain() {
	ctx, cancel := context.WithTimeout(h.ctx, DrainTimeout)
	defer cancel()
	h.mu.Lock()
	h.draining = true
	h.mu.Unlock()
	links := h.allLinks()
	for _, l := range links {
		h.endLinkIfUnclaimed(l) // l has no writer unless gossipsub has called NewStream for it
		l.finish()
	}
	for _, l := range links {
		if unread := l.waitUntilRead(ctx); unread > 0 {
			h.opts.Logger.Warn("peer may miss the last messages: it has not read to the end", "peer", l.peer)
		}
		l.drained.Store(true)
		l.cancel()
	}
	h.writers.Wait()
}

// waitUntilRead waits for l to end. After l.finish, that happens when the peer has read everything or is gone. If
// waitUntilRead gives up, it returns how many messages the peer may not have read.
func (l *link) waitUntilRead(ctx context.Context) (unread int) {
	for l.ctx.Err() == nil {
		l.mu.Lock()
		unread = l.unreadAt(time.Now())
		left := time.Until(l.lastProgress) + MinReadTimeout + time.Duration(unread)*readTimePerMessage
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
