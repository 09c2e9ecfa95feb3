package relay

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/relay/internal/peerio"
	"github.com/msgpath/msgpath/relay/internal/trees"
)

// protocolTrees is the protocol id of gossipsub with the changes that package trees describes.
const protocolTrees protocol.ID = "/msgpath/trees/1.0.0"

// withTreesProtocol returns the option that prefers protocolTrees to a network's protocols. gossipsub treats
// protocolTrees as v1.1, so that it sends no IDONTWANT of its own.
func withTreesProtocol(network *rules) pubsub.Option {
	return pubsub.WithGossipSubProtocols(slices.Concat([]protocol.ID{protocolTrees}, network.protocols), func(f pubsub.GossipSubFeature, p protocol.ID) bool {
		if p == protocolTrees {
			p = pubsub.GossipSubID_v11
		}
		return network.hasFeature(f, p)
	})
}

// withLongerMessageCache returns the option that lengthens gossipsub's message cache. A peer that got only an IHAVE of
// a message can then request it for as long as the message could have waited in the queue to that peer. The cache gets
// one extra heartbeat, because a message may enter it just before a heartbeat.
func withLongerMessageCache(o Options) pubsub.Option {
	params := o.Network.rules().meshParams(o)
	beats := (o.maxQueueWait() + trees.MaxRepairDelay + params.HeartbeatInterval - 1) / params.HeartbeatInterval
	params.HistoryLength = max(params.HistoryLength, 1+int(beats))
	return pubsub.WithGossipSubParams(params)
}

// lingerTimeout is how long a stopping node waits for peers to request a message of which they got only an IHAVE. It
// allows a second for the round trip of IHAVE and IWANT.
const lingerTimeout = trees.MaxRepairDelay + time.Second

// A treeRouting connects a trees.Router to the relay, for RoutingTrees. The Router keeps one forwarding tree for each
// publisher, and a label in each message names its tree. The treeRouting gives the Router the tracer's events and the
// time, and sends the control messages that the Router returns.
//
// gossipsub still keeps the mesh, validates, and answers IWANTs. The treeRouting only delays this node's IWANTs and
// withholds copies. A copy is a message as sent to or received from one peer. To withhold it is to send an IHAVE
// instead.
type treeRouting struct {
	streams   *peerio.Host
	createdAt time.Time

	mu          sync.Mutex // also keeps the control messages in order
	router      *trees.Router
	timer       *time.Timer
	timerDue    time.Duration // when timer fires, as a time since createdAt
	lingerUntil time.Duration // until when peers may request a withheld copy, as a time since createdAt
	stopping    bool          // nothing is withheld any more
}

func newTreeRouting(streams *peerio.Host, o Options) *treeRouting {
	tr := &treeRouting{
		streams: streams, createdAt: time.Now(), router: trees.New(o.maxQueueWait() / 2), timerDue: trees.Never,
	}
	tr.timer = time.AfterFunc(trees.Never, tr.tick)
	tr.timer.Stop()
	return tr
}

// step runs call under the lock, sends the control messages that it returns, and sets the timer for the Router's
// next Tick.
func (tr *treeRouting) step(call func(now time.Duration) []trees.Control) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	now := time.Since(tr.createdAt)
	for _, c := range call(now) {
		tr.streams.Send(peer.ID(c.To), &pubsubpb.RPC{Control: controlMessage(c)})
	}
	if due := tr.router.NextTick(); due != tr.timerDue {
		tr.timerDue = due
		if due == trees.Never {
			tr.timer.Stop()
		} else {
			tr.timer.Reset(due - now)
		}
	}
}

// controlMessage converts the Router's control messages for one peer to gossipsub's form.
func controlMessage(all ...trees.Control) *pubsubpb.ControlMessage {
	m := new(pubsubpb.ControlMessage)
	for _, c := range all {
		switch c.Kind {
		case trees.Have:
			m.Ihave = append(m.Ihave, &pubsubpb.ControlIHave{TopicID: &c.Topic, MessageIDs: c.IDs})
		case trees.Want:
			m.Iwant = append(m.Iwant, &pubsubpb.ControlIWant{MessageIDs: c.IDs})
		case trees.Close:
			m.Idontwant = append(m.Idontwant, &pubsubpb.ControlIDontWant{MessageIDs: c.IDs})
		}
	}
	return m
}

func (tr *treeRouting) tick() {
	tr.step(func(now time.Duration) []trees.Control {
		tr.timerDue = trees.Never
		return tr.router.Tick(now)
	})
}

// takeLabel removes the tree's label from the Seqno of a peer's message, because gossipsub would refuse a Seqno. It
// returns the label if the peer uses protocolTrees, and otherwise 0. It removes the label in either case, because the
// message may have come on a stream of that protocol that has since ended. A nil treeRouting leaves m unchanged.
func (tr *treeRouting) takeLabel(from peer.ID, m *pubsubpb.Message) (label trees.Label) {
	if tr == nil || len(m.Seqno) != peerio.LabelBytes {
		return 0
	}
	if tr.streams.UsesLabels(from) {
		label = trees.Label(binary.BigEndian.Uint64(m.Seqno))
	}
	m.Seqno = nil
	return label
}

// copyOf converts a peer's message to a trees.Copy. The message must still be waiting for validation, because
// t.intake keeps its label only during that wait.
func (t *topic) copyOf(m *pubsub.Message) trees.Copy {
	return trees.Copy{ID: m.ID, Topic: t.name, From: trees.Peer(m.ReceivedFrom), Label: t.intake.label(m.Message)}
}

// noteReading tells the Router that a peer's message has begun to arrive or, if begun is false, is read completely.
func (tr *treeRouting) noteReading(from peer.ID, begun bool) {
	tr.step(func(now time.Duration) []trees.Control {
		tr.router.Reading(now, trees.Peer(from), begun)
		return nil
	})
}

func (tr *treeRouting) noteFirstCopy(c trees.Copy) {
	tr.step(func(now time.Duration) []trees.Control {
		tr.router.Arrived(now, c)
		return nil
	})
}

func (tr *treeRouting) noteDuplicate(c trees.Copy) {
	tr.step(func(now time.Duration) []trees.Control { return tr.router.Duplicate(now, c) })
}

// noteAccepted tells the Router of a valid message, and sets its label, which stays with it in gossipsub's cache.
func (tr *treeRouting) noteAccepted(t *topic, m *pubsub.Message) {
	var label trees.Label
	tr.step(func(now time.Duration) (out []trees.Control) {
		if m.ReceivedFrom == tr.streams.ID() { // the tracer does not report this node's own messages
			tr.router.Arrived(now, trees.Copy{ID: m.ID, Topic: t.name, Label: t.label})
		}
		label, out = tr.router.Accepted(now, m.ID)
		return out
	})
	if label != 0 {
		m.Seqno = binary.BigEndian.AppendUint64(nil, uint64(label))
	}
}

// send withholds or queues the copy of a valid message for a peer. It returns false if there is no outbound queue
// (link) for the peer.
func (tr *treeRouting) send(to peer.ID, id string, rpc *pubsubpb.RPC) (linked bool) {
	tr.step(func(now time.Duration) []trees.Control {
		if !tr.stopping && tr.router.Withhold(now, id, trees.Peer(to)) {
			tr.lingerUntil = now + lingerTimeout
			linked = true
			return nil
		}
		if ihaves := tr.router.Piggyback(now, trees.Peer(to)); ihaves != nil {
			rpc = &pubsubpb.RPC{Publish: rpc.Publish, Control: controlMessage(ihaves...)}
		}
		linked = tr.streams.Send(to, rpc)
		return nil
	})
	return linked
}

// readControl handles the encoded control field of a peer's RPC. It gives the Router the control messages that concern
// the trees, and returns the rest for gossipsub, or nil if nothing is left. It runs in the reader of the peer's stream,
// so that most control messages never reach gossipsub's event loop.
func (tr *treeRouting) readControl(from peer.ID, field []byte, joined func(topic string) bool) []byte {
	return editControl(field, func(c *pubsubpb.ControlMessage) {
		tr.step(func(now time.Duration) []trees.Control {
			// Check under the lock. Otherwise an IDONTWANT from a peer that has just been removed could still
			// change a tree.
			if tr.streams.UsesLabels(from) {
				takeControl(tr.router, now, trees.Peer(from), c, joined)
			}
			return nil
		})
	})
}

// editControl decodes an RPC's control field, calls edit, and encodes the result into the same memory. It returns nil
// if the result is empty.
//
//msgpath:uncounted decodes and encodes control, no message
func editControl(field []byte, edit func(*pubsubpb.ControlMessage)) []byte {
	var rpc pubsubpb.RPC
	if len(field) > pubsub.DefaultMaxControlMessageSize || proto.Unmarshal(field, &rpc) != nil {
		return field // gossipsub ends the stream when it reads an oversized or malformed field
	}
	edit(rpc.Control)
	if proto.Size(rpc.Control) == 0 {
		return nil
	}
	field, _ = proto.MarshalOptions{}.MarshalAppend(field[:0], &rpc) // what was decoded can be encoded
	return field
}

// takeControl gives a peer's control messages to the Router, and removes from c what gossipsub must not see. It removes
// the IHAVE ids that the Router already knows or will request itself, because gossipsub would request a missing message
// at once and from every peer that announces it. It also removes the IDONTWANTs: with trees they name messages that
// this node has already sent, so gossipsub has no use for them.
func takeControl(r *trees.Router, now time.Duration, from trees.Peer, c *pubsubpb.ControlMessage, joined func(topic string) bool) {
	c.Ihave = slices.DeleteFunc(c.Ihave, func(have *pubsubpb.ControlIHave) bool {
		if !joined(have.GetTopicID()) {
			return true
		}
		have.MessageIDs = slices.DeleteFunc(have.MessageIDs, func(id string) bool {
			return r.ReceivedHave(now, from, id)
		})
		return len(have.MessageIDs) == 0
	})
	for _, duplicates := range c.Idontwant {
		for _, id := range duplicates.GetMessageIDs() {
			r.ReceivedClose(from, id)
		}
	}
	c.Idontwant = nil
	for _, want := range c.Iwant {
		for _, id := range want.GetMessageIDs() {
			r.ReceivedWant(from, id)
		}
	}
}

func (tr *treeRouting) remove(p peer.ID) {
	tr.step(func(time.Duration) []trees.Control {
		tr.router.Remove(trees.Peer(p))
		return nil
	})
}

// linger stops withholding copies, and waits while peers may still request the last withheld ones.
func (tr *treeRouting) linger() {
	tr.mu.Lock()
	tr.stopping = true
	left := tr.lingerUntil - time.Since(tr.createdAt)
	tr.mu.Unlock()
	time.Sleep(left)
}
