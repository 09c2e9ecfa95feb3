package relay

import (
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Catching up in a Waku network. Its peers hold a node to one id of each RPC with announcements, and
// heed only ten such RPCs in a heartbeat, so a peer's announcements on all topics go out together.
// go-waku drops messages when it is busy, so they are repeated, as long as gossip would be.
const gatherTime = 200 * time.Millisecond

// gathered has, for each peer, the periods of which it is still to be told.
type gathered struct {
	mu     sync.Mutex
	missed map[peer.ID]map[*topic]period
}

// gather has a topic's messages of a period announced after gatherTime, or with the next repetition.
func (r *Relay) gather(p peer.ID, t *topic, missed period) {
	g := &r.gathered
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.missed[p] == nil {
		g.missed[p] = make(map[*topic]period)
		time.AfterFunc(gatherTime, func() { r.sendGathered(p) })
	}
	g.missed[p][t] = missed
}

// sendGathered announces the messages that have not become too old, and repeats that while any is left.
func (r *Relay) sendGathered(p peer.ID) {
	g, control := &r.gathered, new(pubsubpb.ControlMessage)
	g.mu.Lock()
	defer g.mu.Unlock()
	for t, missed := range g.missed[p] {
		control.Ihave = append(control.Ihave, t.haves(missed)...)
	}
	if control.Ihave == nil || r.ctx.Err() != nil {
		delete(g.missed, p)
		return
	}
	time.AfterFunc(pubsub.GossipSubHeartbeatInterval, func() { r.sendGathered(p) })
	if score, _ := r.Score(p); score >= gossipThreshold { // or gossipsub would not answer its IWANT
		r.streams.Send(p, &pubsubpb.RPC{Control: control})
	}
}
