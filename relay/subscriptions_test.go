package relay

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

func subOpts(subscribe bool, topics ...string) (subs []*pubsubpb.RPC_SubOpts) {
	for _, t := range topics {
		subs = append(subs, &pubsubpb.RPC_SubOpts{Subscribe: &subscribe, Topicid: &t})
	}
	return subs
}

func TestPeersAnnounceABoundedNumberOfTopics(t *testing.T) {
	filter := newSubscriptionFilter(MaxPeerTopics, slog.New(slog.DiscardHandler))
	pass := func(p peer.ID, subs []*pubsubpb.RPC_SubOpts) int {
		t.Helper()
		allowed, err := filter.FilterIncomingSubscriptions(p, subs)
		if err != nil {
			t.Fatal("an error would make gossipsub drop the RPC: ", err)
		}
		return len(allowed)
	}
	var many []string
	for i := range 10 * MaxPeerTopics {
		many = append(many, fmt.Sprint("t", i))
	}
	if n := pass("greedy", subOpts(true, many...)); n != MaxPeerTopics {
		t.Errorf("%d topics passed, want %d", n, MaxPeerTopics)
	}
	if n := pass("greedy", subOpts(true, "t0", "one more")); n != 1 {
		t.Errorf("%d passed of one known and one too many, want the known one", n)
	}
	if n := pass("greedy", subOpts(false, "t0", "never joined")); n != 2 {
		t.Errorf("%d of 2 leaves passed", n)
	}
	if n := pass("greedy", subOpts(true, "one more", "two more")); n != 1 {
		t.Errorf("%d passed after one leave, want 1", n)
	}
	if n := pass("modest", subOpts(true, "t0", strings.Repeat("x", MaxTopicBytes+1))); n != 1 {
		t.Errorf("%d of a short and an overlong topic passed, want 1", n)
	}
	for i := range 3 * maxTrackedPeers {
		pass(peer.ID(fmt.Sprint(i)), subOpts(true, "t"))
	}
	if n := filter.topics.Len(); n != maxTrackedPeers {
		t.Errorf("%d peers are remembered, want %d", n, maxTrackedPeers)
	}
}

// The filter keeps little memory for a peer, even one that has subscribed to the maximum number of long topics.
func TestDepartedPeersTakeLittleMemory(t *testing.T) {
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	const peers = 100
	filter := newSubscriptionFilter(MaxPeerTopics, slog.New(slog.DiscardHandler))
	before := heap()
	for p := range peers {
		var long []string
		for i := range MaxPeerTopics {
			long = append(long, fmt.Sprintf("%d %0*d", p, MaxTopicBytes-10, i))
		}
		if _, err := filter.FilterIncomingSubscriptions(peer.ID(fmt.Sprint(p)), subOpts(true, long...)); err != nil {
			t.Fatal(err)
		}
	}
	if each := (int64(heap()) - int64(before)) / peers; each > MaxPeerTopics*MaxTopicBytes/2 { // half the size of the topic names
		t.Errorf("%d bytes stay of each peer", each)
	}
	runtime.KeepAlive(filter)
}

func numberedTopics(n int) (topics []string) {
	for i := range n {
		topics = append(topics, fmt.Sprint("t", i))
	}
	return topics
}

// A subscription beyond the limit is ignored and logged. The count starts again on the peer's next stream.
func TestTopicLimitIsPerStream(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		log := make(p2ptest.Log, 10)
		n := start(t, Options{Logger: slog.New(log)})
		l := listen(t, n)
		l.write(&pubsubpb.RPC{Subscriptions: subOpts(true, append(numberedTopics(MaxPeerTopics), topicA)...)})
		log.Await(t, "topic of a peer ignored")
		if peers := n.Peers(topicA); len(peers) > 0 {
			t.Fatalf("a topic beyond the limit has the subscribers %v", peers)
		}
		dialFrom(t, l.host, n, pubsub.GossipSubID_v11).subscribe(topicA)
		n.awaitPeers(1)
	})
}

// A node joins topics that are too long or too many for its peers, but logs a warning.
func TestTopicsThatPeersIgnore(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		longest := strings.Repeat("x", MaxTopicBytes)
		for want, topics := range [][]string{
			append(numberedTopics(MaxPeerTopics-1), longest),
			{longest + "x"},
			append(numberedTopics(MaxPeerTopics+1), longest+"x"),
		} {
			warned := logCounter{"peers ignore", new(count)}
			if start(t, Options{Topics: topics, Logger: slog.New(warned)}); warned.load() != want {
				t.Errorf("%d topics: %d warnings, want %d", len(topics), warned.load(), want)
			}
		}
	})
}
