package filter

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A Subscription is one pair of topics that a peer has subscribed to.
type Subscription struct {
	Peer                      peer.ID
	PubsubTopic, ContentTopic string
}

// Subscriptions returns all current subscriptions, ordered by peer and topics.
func (s *Server) Subscriptions() []Subscription {
	var all []Subscription
	s.mu.RLock()
	for id, sub := range s.table.peers {
		for c := range sub.criteria {
			all = append(all, Subscription{id, c.pubsub, c.content})
		}
	}
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b Subscription) int {
		return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.PubsubTopic, b.PubsubTopic), cmp.Compare(a.ContentTopic, b.ContentTopic))
	})
	return all
}
