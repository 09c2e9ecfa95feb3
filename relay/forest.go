package relay

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/relay/internal/peerio"
	"github.com/msgpath/msgpath/relay/internal/trees"
)

// protocolTrees is gossipsub as package trees describes it.
const protocolTrees protocol.ID = "/msgpath/trees/1.0.0"

// speakTrees returns the option that prefers protocolTrees to a network's protocols. To gossipsub it is v1.1,
// for which it sends no IDONTWANT of its own.
func speakTrees(network *rules) pubsub.Option {
	return pubsub.WithGossipSubProtocols(slices.Concat([]protocol.ID{protocolTrees}, network.protocols), func(f pubsub.GossipSubFeature, p protocol.ID) bool {
		if p == protocolTrees {
			p = pubsub.GossipSubID_v11
		}
		return network.feature(f, p)
	})
}

// keepWithheld returns the option that has gossipsub answer for a withheld copy for as long as a queue would have
// kept it. A message may enter the cache just before a heartbeat, so the first does not count.
func keepWithheld(o Options) pubsub.Option {
	params := o.Network.rules().mesh(o)
	beats := (o.maxWait() + trees.MaxRepair + params.HeartbeatInterval - 1) / params.HeartbeatInterval
	params.HistoryLength = max(params.HistoryLength, 1+int(beats))
	return pubsub.WithGossipSubParams(params)
}

// lingerTime is how long a node that stops waits for the request of a withheld copy. It allows a second for the
// round trip of announcement and request.
const lingerTime = trees.MaxRepair + time.Second

// A forest steps a trees.Router with the tracer's events and the time, and sends its control. gossipsub still
// keeps the mesh, validates, and answers requests; the forest only holds copies and requests back.
type forest struct {
	streams *peerio.Host
	began   time.Time

	mu       sync.Mutex // also keeps the control in order
	router   *trees.Router
	ticking  bool
	owing    time.Duration // until when peers may ask for a copy that was withheld
	stopping bool          // nothing is withheld any more
}

func newForest(streams *peerio.Host) *forest {
	return &forest{streams: streams, began: time.Now(), router: trees.New()}
}

// step calls the Router, sends what it returns, and has it ticked while it is busy.
func (f *forest) step(call func(now time.Duration) []trees.Control) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range call(time.Since(f.began)) {
		control := new(pubsubpb.ControlMessage)
		switch c.Kind {
		case trees.Have:
			control.Ihave = []*pubsubpb.ControlIHave{{TopicID: &c.Topic, MessageIDs: c.IDs}}
		case trees.Want:
			control.Iwant = []*pubsubpb.ControlIWant{{MessageIDs: c.IDs}}
		case trees.Close:
			control.Idontwant = []*pubsubpb.ControlIDontWant{{MessageIDs: c.IDs}}
		}
		f.streams.Send(peer.ID(c.To), &pubsubpb.RPC{Control: control})
	}
	if !f.ticking && f.router.Busy() {
		f.ticking = true
		time.AfterFunc(trees.TickTime, f.tick)
	}
}

func (f *forest) tick() {
	f.step(func(now time.Duration) []trees.Control {
		f.ticking = false
		return f.router.Tick(now)
	})
}

// takeLabel removes the label from a peer's message, which gossipsub would refuse with it. It does so for any
// peer, because the stream on which the message came may have ended. A nil forest leaves it.
func (f *forest) takeLabel(from peer.ID, m *pubsubpb.Message) (label trees.Label) {
	if f == nil || len(m.Seqno) != peerio.LabelBytes {
		return 0
	}
	if f.streams.Labelled(from) {
		label = trees.Label(binary.BigEndian.Uint64(m.Seqno))
	}
	m.Seqno = nil
	return label
}

// copyOf describes a peer's copy that the topic's intake still expects.
func (t *topic) copyOf(m *pubsub.Message) trees.Copy {
	return trees.Copy{ID: m.ID, Topic: t.name, From: trees.Peer(m.ReceivedFrom), Label: t.intake.label(m.Message)}
}

func (f *forest) arrived(c trees.Copy) {
	f.step(func(now time.Duration) []trees.Control { f.router.Arrived(now, c); return nil })
}

func (f *forest) duplicate(c trees.Copy) {
	f.step(func(now time.Duration) []trees.Control { return f.router.Duplicate(now, c) })
}

// forward gives a valid message its label, which stays with it in gossipsub's cache, and sends it on. gossipsub
// chooses the peers. Left to itself it would also wake a writer for each and encode an RPC in vain, which is a
// quarter of the cost of a small message. forward must be called by the subscription's filter.
func (f *forest) forward(t *topic, m *pubsub.Message, gossip *pubsub.GossipSubRouter) {
	var label trees.Label
	f.step(func(now time.Duration) (out []trees.Control) {
		if m.ReceivedFrom == f.streams.ID() { // the tracer is not told of it
			f.router.Arrived(now, trees.Copy{ID: m.ID, Topic: t.name, Label: t.label})
		}
		label, out = f.router.Accepted(now, m.ID)
		return out
	})
	if label != 0 {
		m.Seqno = binary.BigEndian.AppendUint64(nil, uint64(label))
	}
	gossip.PublishBatch([]*pubsub.Message{m}, &pubsub.BatchPublishOptions{Strategy: &fanOut{forest: f}})
	m.Local = true // gossipsub must not send it again
}

// A fanOut withholds or queues the copies of one message. It leaves those to gossipsub whose peers have no link yet.
type fanOut struct {
	forest   *forest
	unlinked map[peer.ID]*pubsub.RPC
}

func (o *fanOut) AddRPC(to peer.ID, id string, rpc *pubsub.RPC) {
	f, withheld := o.forest, false
	f.step(func(now time.Duration) []trees.Control {
		if withheld = !f.stopping && f.router.Withhold(now, id, trees.Peer(to)); withheld {
			f.owing = now + lingerTime
		}
		return nil
	})
	if withheld || f.streams.Send(to, &rpc.RPC) {
		return
	}
	if o.unlinked == nil {
		o.unlinked = make(map[peer.ID]*pubsub.RPC)
	}
	o.unlinked[to] = rpc
}

func (o *fanOut) All() iter.Seq2[peer.ID, *pubsub.RPC] { return maps.All(o.unlinked) }

// inspect reads a peer's control before gossipsub does. It removes the announcements that the Router takes, for
// which gossipsub would ask at once, and from every announcer.
func (f *forest) inspect(p peer.ID, rpc *pubsub.RPC, joined func(string) *topic) {
	c, from := rpc.GetControl(), trees.Peer(p)
	if c == nil || !f.streams.Labelled(p) {
		return
	}
	c.Ihave = slices.DeleteFunc(c.Ihave, func(have *pubsubpb.ControlIHave) bool { return joined(have.GetTopicID()) == nil })
	f.step(func(now time.Duration) []trees.Control {
		for _, have := range c.Ihave {
			have.MessageIDs = slices.DeleteFunc(have.MessageIDs, func(id string) bool { return f.router.Announced(now, from, id) })
		}
		for _, duplicates := range c.Idontwant {
			for _, id := range duplicates.GetMessageIDs() {
				f.router.Closed(from, id)
			}
		}
		for _, want := range c.Iwant {
			for _, id := range want.GetMessageIDs() {
				f.router.Asked(from, id)
			}
		}
		return nil
	})
}

func (f *forest) remove(p peer.ID) {
	f.step(func(time.Duration) []trees.Control { f.router.Remove(trees.Peer(p)); return nil })
}

// linger has all further copies sent, and gives the peers time to ask for the last that were withheld.
func (f *forest) linger() {
	f.mu.Lock()
	f.stopping = true
	left := f.owing - time.Since(f.began)
	f.mu.Unlock()
	time.Sleep(left)
}
