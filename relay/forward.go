package relay

import (
	"iter"
	"maps"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// forward sends a valid message to the peers that gossipsub chooses, by putting it directly into their links (the
// outbound queues of package peerio). If gossipsub forwarded the message itself, it would also wake a writer for each
// peer and encode an RPC that peerio discards. That work is a quarter of the cost of a small message.
// forward must be called from topic.route, the message filter that gossipsub runs in its event loop.
func (r *Relay) forward(m *pubsub.Message) {
	r.router.PublishBatch([]*pubsub.Message{m}, &pubsub.BatchPublishOptions{Strategy: &linkSender{relay: r}})
	m.Local = true // gossipsub must not send it again
}

// A linkSender is the publish strategy that forward gives to gossipsub. gossipsub calls AddRPC for each recipient of
// the message, and AddRPC queues the RPC on that peer's link, unless RoutingTrees sends only an IHAVE instead. The
// method All returns the RPCs for the peers that have no link yet, which gossipsub then sends itself.
type linkSender struct {
	relay    *Relay
	unlinked map[peer.ID]*pubsub.RPC
}

func (s *linkSender) AddRPC(to peer.ID, id string, rpc *pubsub.RPC) {
	if s.send(to, id, &rpc.RPC) {
		return
	}
	if s.unlinked == nil {
		s.unlinked = make(map[peer.ID]*pubsub.RPC)
	}
	s.unlinked[to] = rpc
}

func (s *linkSender) send(to peer.ID, id string, rpc *pubsubpb.RPC) (linked bool) {
	if routing := s.relay.treeRouting; routing != nil {
		return routing.send(to, id, rpc)
	}
	return s.relay.streams.Send(to, rpc)
}

func (s *linkSender) All() iter.Seq2[peer.ID, *pubsub.RPC] { return maps.All(s.unlinked) }
