package bare

import (
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

// PenaltyTime is how long Node.Losses may take to report a broken promise, which is gossipsub's term for a message that
// a peer announces and then does not send. Gossipsub waits 3 s for the message, a heartbeat then applies the penalty,
// and the node's next periodic check of the scores finds it.
const PenaltyTime = 4500 * time.Millisecond

// scoreOptions returns peer scoring options with penalties and no rewards, so that one penalty makes a score negative.
// A peer is penalised for an invalid message, for a broken promise, and for being in the mesh without delivering any
// message in time.
func (n *Node) scoreOptions() []pubsub.Option {
	const slowDecay = 0.999
	params := &pubsub.PeerScoreParams{
		Topics: map[string]*pubsub.TopicScoreParams{n.options.Topic: {
			TopicWeight: 1, TimeInMeshQuantum: time.Second,
			InvalidMessageDeliveriesWeight: -1, InvalidMessageDeliveriesDecay: slowDecay,
			MeshMessageDeliveriesWeight: -1, MeshMessageDeliveriesDecay: slowDecay, MeshMessageDeliveriesThreshold: 0.5,
			MeshMessageDeliveriesCap: 100, MeshMessageDeliveriesWindow: time.Second, MeshMessageDeliveriesActivation: 5 * time.Second,
		}},
		AppSpecificScore:       func(peer.ID) float64 { return 0 },
		BehaviourPenaltyWeight: -1, BehaviourPenaltyDecay: slowDecay,
		DecayInterval: time.Second, DecayToZero: 0.01,
	}
	inspect := func(scores map[peer.ID]float64) {
		for p, score := range scores {
			if score < 0 {
				n.lastPenalty.Store(new(fmt.Sprintf("node %s has penalised peer %v: score %.2f", n.name, p, score)))
			}
		}
	}
	return []pubsub.Option{pubsub.WithPeerScore(params, new(pubsub.PeerScoreThresholds)), pubsub.WithPeerScoreInspect(inspect, time.Second/4)}
}
