package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// The first members of a mixedNetwork are hubs, which are connected to all others. That is more peers than a mesh
// holds, so the hubs prune. The rest form a ring. Members with even numbers are Nodes, the others plain peers.
const (
	mixedSize = 12
	mixedHubs = 3
)

type mixedNetwork struct {
	t       *testing.T
	dir     string
	topics  []string
	members [mixedSize]member
	sent    int

	mu      sync.Mutex
	got     map[receipt]bool
	lowest  map[peer.ID]float64 // the lowest score that any plain peer has given the peer
	reports [mixedSize]int      // how often each plain peer has reported its scores
	pruned  map[peer.ID]int     // PRUNEs between the peer and plain ones
}

// A member runs as a Node or as a plain peer, or is down.
type member struct {
	key   crypto.PrivKey
	id    peer.ID
	node  *running
	plain *plainPeer
}

// A receipt says that a member has received the named message.
type receipt struct {
	member  int
	message string
}

// messageName is the format of the start of each payload.
const messageName = "message %04d"

func (m *member) up() bool { return m.node != nil || m.plain != nil }

func (m *member) host() host.Host {
	if m.node != nil {
		return m.node.Host()
	}
	return m.plain.host
}

func (m *member) subscribers(topic string) []peer.ID {
	if m.node != nil {
		return m.node.Relay().Peers(topic)
	}
	return m.plain.gossip.ListPeers(topic)
}

func (m *member) publish(ctx context.Context, topic string, w *pb.WakuMessage) error {
	if m.node != nil {
		_, err := m.node.Relay().Publish(ctx, topic, w)
		return err
	}
	data, err := proto.Marshal(w)
	if err != nil {
		return err
	}
	return m.plain.topics[topic].Publish(ctx, data)
}

func newMixedNetwork(t *testing.T) *mixedNetwork {
	n := &mixedNetwork{t: t, dir: t.TempDir(), got: map[receipt]bool{}, lowest: map[peer.ID]float64{}, pruned: map[peer.ID]int{}}
	for shard := range 8 {
		n.topics = append(n.topics, fmt.Sprintf("/waku/2/rs/0/%d", shard))
	}
	for i := range n.members {
		n.members[i].key, n.members[i].id = newIdentity(t)
	}
	return n
}

func (n *mixedNetwork) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *mixedNetwork) await(what string, reached func() bool) {
	n.t.Helper()
	p2ptest.Poll(n.t, what, func() (ok bool) {
		n.locked(func() { ok = reached() })
		return ok
	})
}

func (n *mixedNetwork) startOne(i int) {
	m := &n.members[i]
	received := func(payload []byte) {
		n.locked(func() { n.got[receipt{i, string(payload[:len(messageName)])}] = true })
	}
	if i%2 == 0 {
		m.node = run(n.t, Options{Waku: &WakuOptions{}, Identity: m.key, Listen: []string{loopback}, Relay: relay.Options{
			BackoffFile: filepath.Join(n.dir, m.id.String()),
			Stages: []relay.Stage{func(_ context.Context, env *message.Envelope) error {
				w, err := env.Message(siteTest)
				received(w.GetPayload())
				return err
			}},
		}})
		return
	}
	m.plain = startPlainPeer(n.t, plainOptions{
		nwaku: i%4 == 1, identity: m.key, topics: n.topics, received: received,
		pruned: func(p peer.ID) { n.locked(func() { n.pruned[p]++ }) },
		scored: func(scores map[peer.ID]float64) {
			n.locked(func() {
				n.reports[i]++
				for p, score := range scores {
					n.lowest[p] = min(n.lowest[p], score)
				}
			})
		},
	})
}

// links returns the pairs of neighbours that are both up.
func (n *mixedNetwork) links() (pairs [][2]*member) {
	for j := range n.members {
		for i := range j {
			neighbours := i < mixedHubs || j == i+1 || i == mixedHubs && j == mixedSize-1
			if neighbours && n.members[i].up() && n.members[j].up() {
				pairs = append(pairs, [2]*member{&n.members[j], &n.members[i]})
			}
		}
	}
	return pairs
}

// start starts members, and waits until all neighbours know each other's topics, but not for a mesh.
func (n *mixedNetwork) start(members ...int) {
	for _, i := range members {
		n.startOne(i)
	}
	for _, l := range n.links() {
		p2ptest.Connect(n.t, l[0].host(), l[1].host())
	}
	for _, l := range n.links() {
		for _, topic := range n.topics {
			p2ptest.Poll(n.t, "neighbours know each other", func() bool {
				return slices.Contains(l[0].subscribers(topic), l[1].id) && slices.Contains(l[1].subscribers(topic), l[0].id)
			})
		}
	}
}

// stop stops members, and waits until the others have noticed.
func (n *mixedNetwork) stop(members ...int) {
	for _, i := range members {
		m := &n.members[i]
		if m.node != nil {
			m.node.stop(n.t)
		} else {
			m.plain.stop()
		}
		m.node, m.plain = nil, nil
		for _, other := range n.members {
			p2ptest.Poll(n.t, "a stop is noticed", func() bool {
				return !other.up() || len(other.host().Network().ConnsToPeer(m.id)) == 0 && !slices.Contains(other.subscribers(n.topics[0]), m.id)
			})
		}
	}
}

// exchange has each member that is up publish on each topic, and waits until all have everything. The
// large messages make answers to IWANT exceed nwaku's limit.
func (n *mixedNetwork) exchange(when string) {
	first := n.sent
	for i, m := range n.members {
		for j, topic := range n.topics {
			if !m.up() {
				break
			}
			payload := fmt.Appendf(nil, messageName, n.sent)
			if j == 0 {
				payload = append(payload, make([]byte, 60_000)...)
			}
			w := &pb.WakuMessage{Payload: payload, ContentTopic: "/test/1/mixed/proto", Timestamp: new(time.Now().UnixNano())}
			if err := m.publish(p2ptest.Deadline(n.t), topic, w); err != nil {
				n.t.Fatalf("%s: member %d: %v", when, i, err)
			}
			n.sent++
		}
	}
	for i, m := range n.members {
		for number := first; m.up() && number < n.sent; number++ {
			name := fmt.Sprintf(messageName, number)
			n.await(fmt.Sprintf("member %d has %s, %s", i, name, when), func() bool { return n.got[receipt{i, name}] })
		}
	}
}

// awaitScores waits until the plain peers have reported scores for the duration d.
func (n *mixedNetwork) awaitScores(d time.Duration) {
	var before [mixedSize]int
	n.locked(func() { before = n.reports })
	for i := 1; i < mixedSize; i += 2 {
		n.await("scores are reported", func() bool { return n.reports[i] >= before[i]+int(d/(100*time.Millisecond)) })
	}
}

// Six Nodes and six plain peers with Waku's message ids and scoring form a network, and some restart. Every connected
// member gets every message, and no Node's score falls below the gossip threshold.
func TestWakuNetwork(t *testing.T) {
	testutil.Slow(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		n := newMixedNetwork(t)
		n.start(0, 1, 2, 3, 5, 7, 9, 11)
		n.awaitScores(time.Second)
		n.start(4, 6, 8, 10) // these find the hubs' meshes nearly full
		n.exchange("at the start")
		n.await("a Node is in backoffs, which a restart puts at risk", func() bool {
			return n.pruned[n.members[4].id]+n.pruned[n.members[6].id]+n.pruned[n.members[8].id]+n.pruned[n.members[10].id] > 0
		})
		for _, restarting := range [][]int{{4, 6, 8, 10}, {0, 5, 9}, {2, 4, 8}, {1, 6, 10}} {
			n.stop(restarting...)
			n.exchange(fmt.Sprint("without ", restarting))
			n.start(restarting...)
			n.exchange(fmt.Sprint("after the return of ", restarting))
			n.awaitScores(time.Second) // one heartbeat, in which the restarted members graft
		}
		n.awaitScores(4 * time.Second) // an unanswered IWANT is penalized at the first heartbeat after 3 s
		n.locked(func() {
			for i := 0; i < mixedSize; i += 2 {
				id := n.members[i].id
				lowest, scored := n.lowest[id]
				t.Logf("member %d: lowest score %v, %d PRUNEs with plain peers", i, lowest, n.pruned[id])
				if !scored || lowest < -100 {
					t.Errorf("member %d: lowest score %v (scored: %v), want at least the gossip threshold of -100", i, lowest, scored)
				}
			}
		})
	})
}
