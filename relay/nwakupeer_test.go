package relay

import (
	"bufio"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// Parameters of nwaku v0.38.1.
const (
	nwakuIdleCheck       = 5 * time.Minute // a stream that has carried nothing between two checks is reset
	nwakuBackoff         = time.Minute
	nwakuBackoffSlack    = 4 * time.Second // a GRAFT is accepted this long before a backoff ends
	nwakuScoreInterval   = 12 * time.Second
	nwakuGossipThreshold = -100
	nwakuMaxRequests     = 10 // limit on the announced messages that nwaku requests per heartbeat
)

// An nwakuPeer simulates nwaku as library.go describes it. Its only neighbour is the hub, the relay under test.
// It needs virtual time.
type nwakuPeer struct {
	t         *testing.T
	host, hub host.Host
	topics    []string
	wrote     atomic.Bool // since the last idle check

	mu       sync.Mutex
	out      network.Stream
	inMesh   map[string]bool      // by topic
	backoff  map[string]time.Time // by topic
	received map[string]bool      // by gossip id
	requests int                  // since the last heartbeat

	credit, penalty    float64 // the hub earns credit for deliveries, and a penalty for early GRAFTs
	score, lowestScore float64
}

// startNwakuPeer returns a peer connected to hub. Its heartbeats are at whole seconds, to keep tests deterministic: a
// restarted hub rounds its backoffs down, so the exact time of a heartbeat can change the outcome.
func startNwakuPeer(t *testing.T, hub *node) *nwakuPeer {
	p := &nwakuPeer{
		t: t, host: p2ptest.Host(t), hub: hub.host, topics: hub.Topics(),
		inMesh: make(map[string]bool), backoff: make(map[string]time.Time), received: make(map[string]bool),
	}
	p.host.SetStreamHandler(ProtocolWaku, p.read)
	p.connect()
	sleepIntoNextSecond(0)
	p.every(time.Second, p.heartbeat)
	p.every(nwakuScoreInterval, p.updateScore)
	p.every(nwakuIdleCheck, func() {
		if !p.wrote.Swap(false) {
			p.replaceStream()
		}
	})
	return p
}

func (p *nwakuPeer) every(interval time.Duration, work func()) {
	ticks := time.Tick(interval)
	go func() {
		for {
			select {
			case <-ticks:
				work()
			case <-p.t.Context().Done():
				return
			}
		}
	}()
}

func (p *nwakuPeer) connect() {
	p2ptest.Connect(p.t, p.host, p.hub)
	p.replaceStream()
}

// replaceStream opens a new stream to the hub. It also empties the meshes and starts their backoffs, without a PRUNE.
func (p *nwakuPeer) replaceStream() {
	p.mu.Lock()
	defer p.mu.Unlock()
	hello := new(pubsubpb.RPC)
	for _, topic := range p.topics {
		hello.Subscriptions = append(hello.Subscriptions, &pubsubpb.RPC_SubOpts{Topicid: &topic, Subscribe: new(true)})
		if p.inMesh[topic] {
			p.backOff(topic)
		}
	}
	if p.out != nil {
		_ = p.out.Reset()
	}
	stream, err := p.host.NewStream(p.t.Context(), p.hub.ID(), ProtocolWaku)
	if err != nil {
		p.t.Errorf("open a stream to the hub: %v", err)
		return
	}
	p.out = stream
	p.send(hello)
}

func (p *nwakuPeer) read(s network.Stream) {
	defer s.Close()
	var active atomic.Bool
	p.every(nwakuIdleCheck, func() {
		if !active.Swap(false) {
			_ = s.Reset()
		}
	})
	in, rpc := bufio.NewReader(s), new(pubsubpb.RPC)
	for protodelim.UnmarshalFrom(in, rpc) == nil {
		active.Store(true)
		p.handle(rpc)
	}
}

func (p *nwakuPeer) handle(rpc *pubsubpb.RPC) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range rpc.GetPublish() {
		p.received[NetworkWaku.GossipID(m.GetTopic(), m.GetData())] = true
		p.credit = min(p.credit+1, 10)
	}
	for _, graft := range rpc.GetControl().GetGraft() {
		topic := graft.GetTopicID()
		if time.Until(p.backoff[topic]) > nwakuBackoffSlack {
			p.penalty += 0.1
			p.prune(topic)
		} else {
			p.inMesh[topic] = true
		}
	}
	for _, prune := range rpc.GetControl().GetPrune() {
		p.backOff(prune.GetTopicID())
	}
	for _, have := range rpc.GetControl().GetIhave() {
		for _, id := range have.GetMessageIDs() {
			if !p.received[id] && p.requests < nwakuMaxRequests && p.score >= nwakuGossipThreshold {
				p.requests++
				p.sendControl(&pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: []string{id}}}})
			}
		}
	}
}

func (p *nwakuPeer) heartbeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = 0
	for _, topic := range p.topics {
		switch {
		case p.inMesh[topic] && p.score < 0:
			p.prune(topic)
		case !p.inMesh[topic] && p.score >= 0 && time.Now().After(p.backoff[topic]):
			p.inMesh[topic] = true
			p.sendControl(&pubsubpb.ControlMessage{Graft: []*pubsubpb.ControlGraft{{TopicID: &topic}}})
		}
	}
}

func (p *nwakuPeer) updateScore() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.score = p.credit - 10*p.penalty*p.penalty
	p.lowestScore = min(p.lowestScore, p.score)
	p.credit /= 2
	p.penalty *= 0.986
}

func (p *nwakuPeer) forgetPenalty() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.penalty, p.score = 0, 0
}

// state returns how many messages have arrived, and the lowest score that the hub has had.
func (p *nwakuPeer) state() (messages int, lowestScore float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.received), p.lowestScore
}

// The callers of the methods below hold p.mu.

func (p *nwakuPeer) backOff(topic string) {
	p.inMesh[topic] = false
	p.backoff[topic] = time.Now().Add(nwakuBackoff)
}

func (p *nwakuPeer) prune(topic string) {
	p.backOff(topic)
	seconds := uint64(nwakuBackoff / time.Second)
	p.sendControl(&pubsubpb.ControlMessage{Prune: []*pubsubpb.ControlPrune{{TopicID: &topic, Backoff: &seconds}}})
}

func (p *nwakuPeer) sendControl(control *pubsubpb.ControlMessage) {
	p.send(&pubsubpb.RPC{Control: control})
}

func (p *nwakuPeer) send(rpc *pubsubpb.RPC) {
	p.wrote.Store(true)
	_, _ = protodelim.MarshalTo(p.out, rpc) // fails while the hub restarts
}
