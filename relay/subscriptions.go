package relay

import (
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/internal/topiclimit"
)

// Bounds of the topics that gossipsub remembers for its peers: see package topiclimit.
const (
	maxPeerTopics   = topiclimit.Count // topics of one peer
	maxTopicLength  = topiclimit.Bytes // bytes of a topic's name
	shownName       = 100              // bytes of it in the log
	rememberedPeers = 4096             // peers whose topics are counted; with more, the longest silent one is forgotten
)

// announced bounds the topics that one peer may announce.
//
// It never returns an error: gossipsub would then drop the whole RPC, after the
// tracer has begun its messages.
//
// It remembers topics by 64 bits each: the names that 4096 departed peers may leave behind
// would take 580 MB, and these take 8 MB. Two topics of a peer that look the same count once.
type announced struct {
	limit   int // topics of one peer
	seed    maphash.Seed
	logger  *slog.Logger
	ignored lifecycle.Warning

	mu     sync.Mutex
	topics *simplelru.LRU[peer.ID, []uint64] // in order
}

var _ pubsub.SubscriptionFilter = (*announced)(nil)

func newAnnounced(limit int, logger *slog.Logger) *announced {
	topics, err := simplelru.NewLRU[peer.ID, []uint64](rememberedPeers, nil)
	if err != nil { // only for a size below 1
		panic(err)
	}
	return &announced{limit: limit, seed: maphash.MakeSeed(), logger: logger, topics: topics}
}

// forget begins a peer's count again. gossipsub forgets a peer's topics with the stream on which
// they were announced, and does not tell its filter.
func (a *announced) forget(p peer.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.topics.Remove(p)
}

// CanSubscribe lets this node join any topic.
func (*announced) CanSubscribe(string) bool { return true }

// FilterIncomingSubscriptions returns the announcements within the peer's bounds, and
// every announcement that the peer has left a topic.
func (a *announced) FilterIncomingSubscriptions(p peer.ID, subs []*pubsubpb.RPC_SubOpts) ([]*pubsubpb.RPC_SubOpts, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	topics, _ := a.topics.Get(p)
	within := subs[:0:0]
	for _, s := range subs {
		topic := maphash.String(a.seed, s.GetTopicid())
		at, known := slices.BinarySearch(topics, topic)
		switch {
		case known && !s.GetSubscribe():
			topics = slices.Delete(topics, at, at+1)
		case known, !s.GetSubscribe():
		case len(s.GetTopicid()) > maxTopicLength:
			a.warn(p, s.GetTopicid(), fmt.Errorf("relay: the name is longer than %d bytes", maxTopicLength))
			continue
		case len(topics) == a.limit:
			a.warn(p, s.GetTopicid(), fmt.Errorf("relay: the peer has announced %d topics already", a.limit))
			continue
		default:
			topics = slices.Insert(topics, at, topic)
		}
		within = append(within, s)
	}
	a.topics.Add(p, topics)
	return within, nil
}

func (a *announced) warn(p peer.ID, topic string, err error) {
	if n := a.ignored.Due(); n > 0 {
		a.logger.Warn("topic of a peer ignored", "peer", p, "topic", topic[:min(len(topic), shownName)], "error", err, "topics", n)
	}
}
