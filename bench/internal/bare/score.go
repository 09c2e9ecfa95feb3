package bare

import (
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

// PenaltyTime is how long a broken promise may take to show in Losses: gossipsub waits 3 s for the message, and
// then come a heartbeat and a look at the scores.
const PenaltyTime = 4500 * time.Millisecond

// scoring returns options with penalties and no rewards, so that one is enough for a negative score: for an invalid
// message, a broken promise, and a peer in the mesh that has delivered nothing in time.
func (n *Node) scoring() []pubsub.Option {
	const lasting = 0.999
	params := &pubsub.PeerScoreParams{
		Topics: map[string]*pubsub.TopicScoreParams{n.options.Topic: {
			TopicWeight: 1, TimeInMeshQuantum: time.Second,
			InvalidMessageDeliveriesWeight: -1, InvalidMessageDeliveriesDecay: lasting,
			MeshMessageDeliveriesWeight: -1, MeshMessageDeliveriesDecay: lasting, MeshMessageDeliveriesThreshold: 0.5,
			MeshMessageDeliveriesCap: 100, MeshMessageDeliveriesWindow: time.Second, MeshMessageDeliveriesActivation: 5 * time.Second,
		}},
		AppSpecificScore:       func(peer.ID) float64 { return 0 },
		BehaviourPenaltyWeight: -1, BehaviourPenaltyDecay: lasting,
		DecayInterval: time.Second, DecayToZero: 0.01,
	}
	inspect := func(scores map[peer.ID]float64) {
		for p, score := range scores {
			if score < 0 {
				n.penalised.Store(new(fmt.Sprintf("node %s has penalised peer %v: score %.2f", n.name, p, score)))
			}
		}
	}
	return []pubsub.Option{pubsub.WithPeerScore(params, new(pubsub.PeerScoreThresholds)), pubsub.WithPeerScoreInspect(inspect, time.Second/4)}
}
