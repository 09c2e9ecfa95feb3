package relay

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

// mesh is the set of peers grafted to one topic.
type mesh struct {
	mu      sync.Mutex
	peers   map[peer.ID]struct{}
	changed chan struct{} // closed and replaced at each change
}

func newMesh() *mesh { return &mesh{peers: make(map[peer.ID]struct{}), changed: make(chan struct{})} }

func (m *mesh) add(p peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.peers[p] = struct{}{}
	m.notifyChanged()
}

func (m *mesh) remove(p peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.peers, p)
	m.notifyChanged()
}

func (m *mesh) notifyChanged() {
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *mesh) size() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.peers)
}

func (m *mesh) contains(p peer.ID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, found := m.peers[p]
	return found
}

func (m *mesh) members() []peer.ID {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.peers))
}

func (m *mesh) containsFunc(match func(peer.ID) bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range m.peers {
		if match(p) {
			return true
		}
	}
	return false
}

// wait blocks until n peers are grafted, ctx ends or left is closed.
func (m *mesh) wait(ctx context.Context, n int, left <-chan struct{}) error {
	for {
		m.mu.Lock()
		have, changed := len(m.peers), m.changed
		m.mu.Unlock()
		if have >= n {
			return nil
		}
		select {
		case <-changed:
		case <-left:
			return ErrNotJoined
		case <-ctx.Done():
			return fmt.Errorf("%d of %d peers grafted: %w", have, n, ctx.Err())
		}
	}
}

// removeDepartedPeers removes from all meshes the peers that have no stream in either direction. gossipsub does so only
// for a peer to which it had an outbound stream. removeDepartedPeers must be called in gossipsub's event loop.
func (r *Relay) removeDepartedPeers() {
	if !r.streams.PeerMayHaveLeft.Load() || !r.streams.PeerMayHaveLeft.Swap(false) {
		return
	}
	for _, t := range r.joinedTopics() {
		for _, p := range t.mesh.members() {
			if !r.streams.HasInboundStream(p) && !r.streams.HasOutboundStream(p) {
				r.router.OnClosedOutboundStream(p)
			}
		}
	}
}

// WaitMesh blocks until at least n peers are grafted to a joined topic. Only grafted peers forward messages to this
// node at once, so a peer that has merely joined the topic does not count. An error wraps the context's error, or
// ErrNotJoined if the topic is not joined or is left during the wait.
func (r *Relay) WaitMesh(ctx context.Context, topic string, n int) error {
	t := r.joined(topic)
	if t == nil {
		return fmt.Errorf("relay: wait for mesh of %q: %w", topic, ErrNotJoined)
	}
	if err := t.mesh.wait(ctx, n, t.handlerDone); err != nil {
		return fmt.Errorf("relay: wait for mesh of %q: %w", topic, err)
	}
	return nil
}

// MeshPeers returns the peers that are grafted to a topic, in ascending order; nil if the
// topic is not joined.
func (r *Relay) MeshPeers(topic string) []peer.ID {
	t := r.joined(topic)
	if t == nil {
		return nil
	}
	peers := t.mesh.members()
	slices.Sort(peers)
	return peers
}

// Peers returns the connected peers that have joined a topic, grafted or not; nil if this node has not joined the
// topic. gossipsub's event loop answers the call, so Peers returns only after the work that the loop had already begun.
func (r *Relay) Peers(topic string) []peer.ID {
	if t := r.joined(topic); t != nil {
		return t.gossip.ListPeers()
	}
	return nil
}
