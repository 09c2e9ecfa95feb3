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

// errNoService is wrapped by the error for a request that no connected peer can serve.
var errNoService = errors.New("no connected peer has the protocol")

func noService(p protocol.ID) error { return fmt.Errorf("%w %s", errNoService, p) }

// noServiceAs gives a status to an error that wraps errNoService. Other errors stay as they are.
func noServiceAs(code int, err error) error {
	if errors.Is(err, errNoService) {
		return errorf(code, "%v", err)
	}
	return err
}

// servers returns the connected peers that have a protocol. Those that name the shard of a pubsub
// topic come first, then those that the operator chose. The order is stable, so that the pages of
// a query come from one archive.
func (s *Server) servers(p protocol.ID, topic string) []peer.ID {
	h := s.node.Host()
	peers := slices.DeleteFunc(h.Network().Peers(), func(id peer.ID) bool {
		has, _ := h.Peerstore().SupportsProtocols(id, p) // an error means none
		return len(has) == 0
	})
	rank := make(map[peer.ID]int)
	for _, id := range peers {
		if !s.namesShard(id, topic) {
			rank[id] += 2
		}
		if _, static := s.static.Load(id); !static {
			rank[id]++
		}
	}
	slices.Sort(peers)
	slices.SortStableFunc(peers, func(a, b peer.ID) int { return rank[a] - rank[b] })
	return peers
}

// addStatic notes a peer that the operator chose. Its former addresses stay, up to a bound, and
// are in the result.
func (s *Server) addStatic(p peer.AddrInfo) peer.AddrInfo {
	const maxAddrs = 16
	if known, ok := s.static.Load(p.ID); ok {
		for _, a := range known.(peer.AddrInfo).Addrs {
			if len(p.Addrs) < maxAddrs && !slices.ContainsFunc(p.Addrs, a.Equal) {
				p.Addrs = append(p.Addrs, a)
			}
		}
	}
	s.static.Store(p.ID, p)
	return p
}

// candidates yields the servers for a request: the connected ones, and then the peers that the
// operator chose and that are not connected, as they answer a dial. The node's own redial of a
// peer that is back can be a minute away.
func (s *Server) candidates(ctx context.Context, p protocol.ID, topic string) iter.Seq[peer.ID] {
	return func(yield func(peer.ID) bool) {
		tried := make(map[peer.ID]bool)
		yieldNew := func() bool {
			for _, id := range s.servers(p, topic) {
				if !tried[id] {
					if tried[id] = true; !yield(id) {
						return false
					}
				}
			}
			return true
		}
		if !yieldNew() {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, peerTime)
		defer cancel()
		var chosen []peer.AddrInfo
		for _, info := range s.static.Range {
			chosen = append(chosen, info.(peer.AddrInfo))
		}
		dialed := make(chan error, len(chosen))
		for _, info := range chosen { // for a connected one this only waits until it has named its protocols
			go func() { dialed <- s.dial(ctx, info) }()
		}
		for range chosen {
			if <-dialed == nil && !yieldNew() {
				return
			}
		}
	}
}

// reach returns the preferred server of a protocol, "" if there is none. It dials if none is connected.
func (s *Server) reach(ctx context.Context, p protocol.ID, topic string) peer.ID {
	for id := range s.candidates(ctx, p, topic) {
		return id
	}
	return ""
}

func (s *Server) namesShard(id peer.ID, topic string) bool {
	shard, err := waku.ParseTopic(topic)
	return err == nil && slices.Contains(s.node.PeerShards(id), shard.Index)
}

// sources returns the number of peers from which messages on these topics can come.
func (s *Server) sources(topics []string) int {
	peers := make(map[peer.ID]bool)
	for _, topic := range topics {
		var from []peer.ID
		if s.noRelay {
			from = slices.DeleteFunc(s.servers(filter.SubscribeProtocol, topic), func(id peer.ID) bool { return !s.namesShard(id, topic) })
		} else {
			from = s.node.Relay().Peers(topic)
		}
		for _, id := range from {
			peers[id] = true
		}
	}
	return len(peers)
}

// ask makes one request to another node. A timeout has the status 503.
func ask(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, peerTime)
	defer cancel()
	err := request(ctx)
	if err != nil && ctx.Err() != nil {
		return errorf(http.StatusServiceUnavailable, "no answer within %v: %v", peerTime, err)
	}
	return err
}
