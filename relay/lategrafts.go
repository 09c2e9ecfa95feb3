package relay

import (
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// lateGrafts postpones GRAFTs in a network with peer scores. It applies when this node sends its subscriptions and
// GRAFTs (see Relay.greeting) again on the same connection, as it does after a peer has replaced its stream.
//
// Such a peer takes this node out of its meshes without a PRUNE, and may never graft it again. So this node must repeat
// its GRAFTs. But nwaku also starts a backoff when it replaces its stream, and penalises each GRAFT during the backoff.
type lateGrafts struct {
	send func(peer.ID) // called without the lock

	mu     sync.Mutex
	timers map[peer.ID]*time.Timer // nil after stop
}

func newLateGrafts(send func(peer.ID)) *lateGrafts {
	return &lateGrafts{send: send, timers: make(map[peer.ID]*time.Timer)}
}

// postpone schedules p's GRAFTs to be sent when GossipSubPruneBackoff has passed. Another call for p restarts the wait.
func (g *lateGrafts) postpone(p peer.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.timers == nil {
		return
	}
	if earlier := g.timers[p]; earlier != nil {
		earlier.Stop()
	}
	var timer *time.Timer
	timer = time.AfterFunc(pubsub.GossipSubPruneBackoff, func() {
		g.mu.Lock()
		isDue := g.timers[p] == timer // Stop may have come too late
		if isDue {
			delete(g.timers, p)
		}
		g.mu.Unlock()
		if isDue {
			g.send(p)
		}
	})
	g.timers[p] = timer
}

// stop stops all timers. Later calls of postpone do nothing.
func (g *lateGrafts) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, timer := range g.timers {
		timer.Stop()
	}
	g.timers = nil
}

// repeatGrafts sends a peer a GRAFT for each mesh that it is in now.
func (r *Relay) repeatGrafts(p peer.ID) {
	control := new(pubsubpb.ControlMessage)
	for _, t := range r.joinedTopics() {
		if t.mesh.contains(p) {
			control.Graft = append(control.Graft, &pubsubpb.ControlGraft{TopicID: &t.name})
		}
	}
	if control.Graft != nil {
		r.streams.Send(p, &pubsubpb.RPC{Control: control})
	}
}
