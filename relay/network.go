package relay

import (
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p-pubsub/timecache"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// A Network is a set of gossip rules that all nodes of a network share: the message id, the
// mesh parameters, peer scoring and what a valid message is.
type Network uint8

const (
	// NetworkMsgpath is this project's own network.
	NetworkMsgpath Network = iota
	// NetworkWaku follows 11/WAKU2-RELAY as nwaku and go-waku implement it. Its peer scores
	// apply with PeerRateOff too.
	NetworkWaku
)

// rules holds everything that a Relay does differently from one network to another.
type rules struct {
	name             string
	protocols        []protocol.ID // in order of preference
	hasFeature       pubsub.GossipSubFeatureTest
	meshParams       func(Options) pubsub.GossipSubParams
	seenStrategy     timecache.Strategy // whether SeenTTL counts from the first or the last receipt of a message
	maxTopicsPerPeer int                // how many topics one peer may subscribe to
	catchUpWindow    time.Duration      // maximum age of messages announced to a new mesh peer; if 0, see catchUpSpan

	idOmitsTopic     bool // the gossip id is the SHA-256 of a message's bytes
	scoresPeers      bool // peers keep scores, and penalise unanswered IWANTs and ignored backoffs
	peersDropBursts  bool // peers drop what they cannot queue, so this node paces IWANT answers and repeats IHAVEs
	limitsRPCs       bool // the limit on a message's size applies to the whole RPC
	usesWakuMessages bool // messages use Waku's hash and need a payload; Meta is at most message.DefaultMaxMeta bytes
	anonymous        bool // users expect that nobody can tell which messages have the same publisher
	submitsUnjoined  bool // Submit accepts a topic that is not joined
}

var networks = [...]rules{
	NetworkMsgpath: {
		name:             "msgpath",
		protocols:        msgpathProtocols,
		hasFeature:       hasFeature,
		meshParams:       meshParams,
		seenStrategy:     timecache.Strategy_LastSeen,
		maxTopicsPerPeer: MaxPeerTopics,
	},
	NetworkWaku: {
		name:       "waku",
		protocols:  []protocol.ID{ProtocolWaku, pubsub.GossipSubID_v12, pubsub.GossipSubID_v11},
		hasFeature: wakuHasFeature,
		meshParams: wakuMeshParams,
		// With LastSeen, repeated attempts to publish the same bytes on another topic would keep their id in the seen
		// cache for ever.
		seenStrategy:     timecache.Strategy_FirstSeen,
		maxTopicsPerPeer: MaxPeerTopics + 1024, // a Waku cluster has up to 1024 shards, each a topic
		catchUpWindow:    3 * time.Second,      // as long as gossipsub repeats an announcement

		idOmitsTopic: true, scoresPeers: true, peersDropBursts: true, limitsRPCs: true,
		usesWakuMessages: true, anonymous: true, submitsUnjoined: true,
	},
}

// rules returns the rules of n. An unknown network, which Options.Validate refuses, gets those of NetworkMsgpath.
func (n Network) rules() *rules {
	if int(n) >= len(networks) {
		n = NetworkMsgpath
	}
	return &networks[n]
}

// ParseNetwork returns the network called name: "msgpath" or "waku".
func ParseNetwork(name string) (Network, error) {
	for n, known := range networks {
		if known.name == name {
			return Network(n), nil
		}
	}
	return 0, fmt.Errorf("relay: parse network %q: want msgpath or waku", name)
}

// String returns the name of the network, as ParseNetwork takes it.
func (n Network) String() string {
	if int(n) < len(networks) {
		return networks[n].name
	}
	return fmt.Sprintf("Network(%d)", uint8(n))
}
