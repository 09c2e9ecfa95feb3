package relay

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// Waku's score thresholds.
const (
	gossipThreshold   = -100    // a peer below this score exchanges no IHAVE or IWANT with this node
	publishThreshold  = -1000   // a peer below this score is not sent what this node publishes
	graylistThreshold = -10_000 // a peer below this score is ignored and disconnected
)

// scoreReportInterval is how often gossipsub reports the scores. gossipsub has no call that returns a score.
const scoreReportInterval = time.Second

var errGraylisted = errors.New("peer's score is below the graylist threshold")

// wakuScoring returns the gossipsub option that turns on Waku's peer scoring, with score parameters for each of topics.
// gossipsub ignores a peer whose score is below graylist.
func wakuScoring(topics []string, graylist float64) pubsub.Option {
	params := &pubsub.PeerScoreParams{
		Topics:                      make(map[string]*pubsub.TopicScoreParams),
		AppSpecificScore:            func(peer.ID) float64 { return 0 },
		IPColocationFactorWeight:    -50,
		IPColocationFactorThreshold: 5,
		BehaviourPenaltyWeight:      -10,
		BehaviourPenaltyDecay:       0.986,
		DecayInterval:               12 * time.Second,
		DecayToZero:                 0.01,
		RetainScore:                 10 * time.Minute,
	}
	for _, name := range topics {
		params.Topics[name] = wakuTopicScore()
	}
	return pubsub.WithPeerScore(params, &pubsub.PeerScoreThresholds{
		GossipThreshold: gossipThreshold, PublishThreshold: publishThreshold, GraylistThreshold: graylist,
	})
}

func wakuTopicScore() *pubsub.TopicScoreParams {
	return &pubsub.TopicScoreParams{
		TopicWeight:                    1,
		TimeInMeshWeight:               0.01,
		TimeInMeshQuantum:              time.Second,
		TimeInMeshCap:                  10,
		FirstMessageDeliveriesWeight:   1,
		FirstMessageDeliveriesDecay:    0.5,
		FirstMessageDeliveriesCap:      10,
		InvalidMessageDeliveriesWeight: -100,
		InvalidMessageDeliveriesDecay:  0.5,
	}
}

// scores has the peers' scores as gossipsub last reported them.
type scores struct {
	latest atomic.Pointer[map[peer.ID]float64]

	mu                sync.Mutex // gossipsub makes each report in a goroutine of its own
	disconnectWarning lifecycle.Warning
	lowScoreWarning   lifecycle.Warning // for peers that fall below gossipThreshold
}

// gossipOptions returns the gossipsub options that the Relay uses itself. The exported GossipOptions is for running
// gossipsub without a Relay.
func (r *Relay) gossipOptions() []pubsub.Option {
	options := unscoredOptions(r.opts.Counts, r.opts, r.subscriptionFilter)
	if !r.rules.scoresPeers {
		return options
	}
	if r.backoffs != nil {
		options = append(options, pubsub.WithPeerFilter(r.backoffs.allows))
	}
	// Turn gossipsub's own graylist off. gossipsub would drop a graylisted peer's RPC after its messages were counted
	// in Stats.Received, and they would then never be counted as delivered or dropped. checkScore drops such an RPC
	// before its messages are counted.
	return append(options, wakuScoring(nil, -math.MaxFloat64),
		pubsub.WithPeerScoreInspect(r.handleScoreReport, scoreReportInterval))
}

// checkScore returns an error, which drops rpc, if p's score is below graylistThreshold.
func (r *Relay) checkScore(p peer.ID, rpc *pubsub.RPC) error {
	// Let subscriptions through: a peer sends them only once, and its score may recover.
	isSubscriptionRPC := len(rpc.GetSubscriptions()) > 0 && len(rpc.GetPublish()) == 0
	if score, _ := r.Score(p); score < graylistThreshold && !isSubscriptionRPC {
		return errGraylisted
	}
	return nil
}

// publishesTo reports whether p's score is high enough for gossipsub to send it this node's own messages.
func (r *Relay) publishesTo(p peer.ID) bool {
	score, _ := r.Score(p)
	return score >= publishThreshold
}

// handleScoreReport records the scores that gossipsub reports, and disconnects the peers below graylistThreshold.
// Because it runs periodically, it also saves Options.BackoffFile, so that the backoffs survive a crash.
func (r *Relay) handleScoreReport(reported map[peer.ID]float64) {
	defer r.backoffs.save(false)
	r.scores.mu.Lock()
	defer r.scores.mu.Unlock()
	if r.ctx.Err() != nil { // the Relay has stopped, and must leave the host's connections alone
		return
	}
	r.warnOfLowScores(reported)
	r.scores.latest.Store(&reported)
	for p, score := range reported {
		if score >= graylistThreshold || r.host.Network().Connectedness(p) != network.Connected {
			continue
		}
		if n := r.scores.disconnectWarning.Due(); n > 0 {
			r.opts.Logger.Warn("peer disconnected for its score", "peer", p, "score", score, "disconnects", n)
		}
		go func() { _ = r.host.Network().ClosePeer(p) }()
	}
}

// warnOfLowScores logs the peers that have fallen below gossipThreshold since the last report.
func (r *Relay) warnOfLowScores(reported map[peer.ID]float64) {
	for p, score := range reported {
		if before, _ := r.Score(p); score >= gossipThreshold || before < gossipThreshold {
			continue
		}
		if n := r.scores.lowScoreWarning.Due(); n > 0 {
			r.opts.Logger.Warn("peer's gossip is ignored for its score: its messages may be missed", "peer", p, "score", score, "peers", n)
		}
	}
}

// Score returns a peer's gossipsub score, which is up to a second old. ok is false if the peer has none: it does not
// run gossipsub, it has only just connected, or the network does not score peers. A score that is not positive is kept
// for 10 minutes after a disconnect.
func (r *Relay) Score(p peer.ID) (score float64, ok bool) {
	if all := r.scores.latest.Load(); all != nil {
		score, ok = (*all)[p]
	}
	return score, ok
}
