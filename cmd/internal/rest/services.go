package rest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/waku"
)

// errNoServer is wrapped by the error for a request that no connected peer can serve.
var errNoServer = errors.New("no connected peer has the protocol")

func noServerError(p protocol.ID) error { return fmt.Errorf("%w %s", errNoServer, p) }

// withNoServerStatus turns an error that wraps errNoServer into a StatusError with code. It returns other errors
// unchanged.
func withNoServerStatus(code int, err error) error {
	if errors.Is(err, errNoServer) {
		return errorf(code, "%v", err)
	}
	return err
}

// connectedServers returns the connected peers that support protocol p, in order of preference. Peers that announce
// the shards of more of the pubsub topics come first. Within each group, static peers (see addStaticPeer) come first.
// The order is the same from call to call, until a server connects or leaves.
func (s *Server) connectedServers(p protocol.ID, topics ...string) []peer.ID {
	peers := slices.DeleteFunc(s.node.Host().Network().Peers(), func(id peer.ID) bool { return !s.supports(id, p) })
	rank := make(map[peer.ID]int)
	for _, id := range peers {
		for _, topic := range topics {
			if !s.announcesShard(id, topic) {
				rank[id] += 2
			}
		}
		if !s.isStatic(id) {
			rank[id]++
		}
	}
	slices.Sort(peers)
	slices.SortStableFunc(peers, func(a, b peer.ID) int { return rank[a] - rank[b] })
	return peers
}

// supports reports whether id has announced protocol p.
func (s *Server) supports(id peer.ID, p protocol.ID) bool {
	has, _ := s.node.Host().Peerstore().SupportsProtocols(id, p) // an error means none
	return len(has) > 0
}

func (s *Server) isStatic(id peer.ID) bool {
	_, ok := s.staticPeers.Load(id)
	return ok
}

func (s *Server) listStaticPeers() (peers []peer.AddrInfo) {
	for _, info := range s.staticPeers.Range {
		peers = append(peers, info.(peer.AddrInfo))
	}
	return peers
}

// addStaticPeer records p as a static peer: one that the operator chose, with --peer or POST /admin/v1/peers. It
// returns p with the peer's earlier addresses added, up to maxAddrs in all.
func (s *Server) addStaticPeer(p peer.AddrInfo) peer.AddrInfo {
	const maxAddrs = 16
	if known, ok := s.staticPeers.Load(p.ID); ok {
		for _, a := range known.(peer.AddrInfo).Addrs {
			if len(p.Addrs) < maxAddrs && !slices.ContainsFunc(p.Addrs, a.Equal) {
				p.Addrs = append(p.Addrs, a)
			}
		}
	}
	s.staticPeers.Store(p.ID, p)
	return p
}

// candidateServers yields the servers of protocol p that a request can try, starting with the connected ones. If the
// caller wants more, it dials the static peers, and yields each one that supports p as soon as it is connected. It does
// not wait for the node to redial them, because the next redial can be a minute away.
func (s *Server) candidateServers(ctx context.Context, p protocol.ID, topic string) iter.Seq[peer.ID] {
	return func(yield func(peer.ID) bool) {
		tried := make(map[peer.ID]bool)
		yieldUntried := func() bool {
			for _, id := range s.connectedServers(p, topic) {
				if !tried[id] {
					tried[id] = true
					if !yield(id) {
						return false
					}
				}
			}
			return true
		}
		if !yieldUntried() {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		staticPeers := s.listStaticPeers()
		dialErrs := make(chan error, len(staticPeers))
		for _, info := range staticPeers {
			// For a connected peer, dial only waits until the peer has announced its protocols.
			go func() { dialErrs <- s.dial(ctx, info) }()
		}
		for range staticPeers {
			if <-dialErrs == nil && !yieldUntried() {
				return
			}
		}
	}
}

// findServer returns the preferred server of protocol p, or "" if there is none. If no server is connected, it dials
// the static peers.
func (s *Server) findServer(ctx context.Context, p protocol.ID, topic string) peer.ID {
	for id := range s.candidateServers(ctx, p, topic) {
		return id
	}
	return ""
}

func (s *Server) announcesShard(id peer.ID, topic string) bool {
	shard, err := waku.ParseTopic(topic)
	return err == nil && slices.Contains(s.node.PeerShards(id), shard.Index)
}

// countSourcePeers returns the number of peers from which messages on the pubsub topics can come.
func (s *Server) countSourcePeers(topics []string) int {
	peers := make(map[peer.ID]bool)
	for _, topic := range topics {
		var from []peer.ID
		if s.noRelay {
			from = slices.DeleteFunc(s.connectedServers(filter.SubscribeProtocol, topic), func(id peer.ID) bool {
				return !s.announcesShard(id, topic)
			})
		} else {
			from = s.node.Relay().Peers(topic)
		}
		for _, id := range from {
			peers[id] = true
		}
	}
	return len(peers)
}

// askPeer makes one request to another node, limited to peerTimeout. A timeout is a StatusError with status 503.
func askPeer(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	err := request(ctx)
	if err != nil && ctx.Err() != nil {
		return errorf(http.StatusServiceUnavailable, "no answer within %v: %v", peerTimeout, err)
	}
	return err
}
