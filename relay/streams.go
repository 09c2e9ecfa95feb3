package relay

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"
)

// streams is the host as gossipsub sees it: each stream from a peer is an [inbound], and each
// stream to a peer a [link].
type streams struct {
	host.Host
	relay *Relay

	ended atomic.Bool // a peer may have lost its last stream since sweepMeshes

	mu      sync.RWMutex
	inbound map[peer.ID]*inbound // the latest of each peer, while gossipsub reads it
}

func (h *streams) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(stream network.Stream) {
		a, ok := h.relay.guard.open(stream.Conn())
		if !ok {
			return
		}
		p, s := stream.Conn().RemotePeer(), h.relay.newInbound(stream, a)
		defer s.cancel()
		h.relay.announced.forget(p)
		h.mu.Lock()
		previous := h.inbound[p]
		h.inbound[p] = s
		h.mu.Unlock()
		if l := h.relay.outbound.linkTo(p); l != nil {
			l.follow(previous, s)
		}
		handle(s)
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.inbound[p] == s {
			delete(h.inbound, p)
			h.ended.Store(true)
		}
	})
}

// NewStream tries again while the peer is connected. After an error gossipsub would not
// write to the peer until it connects anew.
func (h *streams) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	q := h.relay.outbound.opening(p)
	for attempt := 1; ; attempt++ {
		stream, err := h.Host.NewStream(ctx, p, ids...)
		if err == nil {
			l := newLink(h.relay, stream, h.inboundOf(p) != nil)
			h.relay.outbound.opened(q, l)
			return l, nil
		}
		if unsupported(err) || h.connTo(p) == nil || pause(ctx, reopenPause(attempt), nil) != nil {
			h.relay.outbound.failed(q)
			h.ended.Store(true)
			return nil, err
		}
	}
}

func unsupported(err error) bool { return errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) }

func (h *streams) inboundOf(p peer.ID) *inbound {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.inbound[p]
}

// connTo returns the connection to a peer that is most likely to work: the one on which the
// peer sends, or else the newest. The host would choose the one with most streams, which after
// a restart of the peer is the dead one. It returns nil if there is none.
func (h *streams) connTo(p peer.ID) (newest network.Conn) {
	if s := h.inboundOf(p); s != nil && !s.Conn().IsClosed() {
		return s.Conn()
	}
	for _, c := range h.Network().ConnsToPeer(p) {
		if !c.IsClosed() && !c.Stat().Limited && (newest == nil || c.Stat().Opened.After(newest.Stat().Opened)) {
			newest = c
		}
	}
	return newest
}

// forgot notes that gossipsub has forgotten a peer's subscriptions, as it does when the link
// to the peer ends.
func (h *streams) forgot(p peer.ID) {
	if s := h.inboundOf(p); s != nil {
		s.forgotten.Store(true)
	}
}

// relearn has a peer announce its subscriptions again if they were forgotten. A peer does so
// only on a new stream.
func (h *streams) relearn(p peer.ID) {
	if s := h.inboundOf(p); s != nil && s.forgotten.Load() {
		go func() { _ = s.Reset() }()
	}
}

// close ends the peers' streams, which gossipsub would leave open.
func (h *streams) close() {
	for _, id := range protocols { // they would lead peers to a router that has ended
		h.RemoveStreamHandler(id)
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, s := range h.inbound {
		go func() { _ = s.Reset() }()
	}
}
