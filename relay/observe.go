package relay

import (
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// Event is a step of a message that observers are told of.
type Event uint8

const (
	Received  Event = iota // a copy came in, before its id is known
	Validated              // a message from a peer was accepted
	Sent                   // a copy was handed to a peer's outbound queue
)

// String returns the event's name.
func (e Event) String() string {
	switch e {
	case Received:
		return "on_recv"
	case Validated:
		return "on_validated"
	case Sent:
		return "on_send"
	}
	return fmt.Sprintf("Event(%d)", uint8(e))
}

// Observation is one event. On later paths than PathBaseline Message and Hash are
// not set.
type Observation struct {
	Event   Event
	Topic   string
	Peer    peer.ID         // the sender, or the receiver if the event is Sent
	Size    int             // of the encoded message, bytes
	Message *pb.WakuMessage // nil if the bytes are no message
	Hash    message.Hash    // not set if the event is Received
}

// An Observer is told of traffic. It is called in gossipsub's event loop and
// must neither block nor change the Observation's message.
type Observer func(Observation)

// observe tells the observers of one copy. At PathBaseline it decodes and hashes the
// bytes for them.
func (r *Relay) observe(event Event, site counters.Site, p peer.ID, m *pubsubpb.Message) {
	if len(r.opts.Observers) == 0 {
		return
	}
	if counters.Enabled {
		defer counters.Label(r.opts.Counts, site).End()
	}
	data := m.GetData() // named once: see Counters in docs/gating.md
	o := Observation{Event: event, Topic: m.GetTopic(), Peer: p, Size: len(data)}
	if r.opts.Path == PathBaseline {
		env := r.wrap(o.Topic, data)
		o.Message, _ = env.Message(site) // the validator refuses bytes that are no message
		if event != Received && o.Message != nil {
			o.Hash, _ = env.Hash(site)
		}
	}
	for _, observer := range r.opts.Observers {
		observer(o)
	}
}

// tracer tells a Relay what gossipsub does. Its methods run in gossipsub's event
// loop, or in a validation worker.
type tracer struct{ relay *Relay }

var _ pubsub.RawTracer = tracer{}

// RecvRPC begins each copy received. DuplicateMessage, RejectMessage or the
// validator ends it.
func (tr tracer) RecvRPC(rpc *pubsub.RPC) {
	for _, m := range rpc.GetPublish() {
		t := tr.relay.joined(m.GetTopic())
		if t == nil || !t.subscribed.Load() { // gossipsub ignores it
			tr.relay.foreign.Add(1)
			continue
		}
		t.intake.beginCopy()
		t.received.Add(1)
		t.receivedBytes.Add(uint64(len(m.GetData())))
		tr.relay.observe(Received, siteOnRecv, rpc.From(), m)
	}
}

func (tr tracer) DeliverMessage(m *pubsub.Message) {
	if tr.relay.joined(m.GetTopic()) != nil {
		tr.relay.observe(Validated, siteOnValidated, m.ReceivedFrom, m.Message)
	}
}

// SendRPC counts messages, also on a topic left meanwhile. An RPC may hold several
// messages, or only control.
func (tr tracer) SendRPC(rpc *pubsub.RPC, to peer.ID) {
	tr.relay.farewells.add(to, rpc, 1)
	for _, m := range rpc.GetPublish() {
		if c := tr.relay.tallied(m.GetTopic()); c != nil {
			c.sent.Add(1)
			c.sentBytes.Add(uint64(len(m.GetData())))
			tr.relay.observe(Sent, siteOnSend, to, m)
		}
	}
}

func (tr tracer) SendRPCCompleted(rpc *pubsub.RPC, to peer.ID, _ time.Duration) {
	tr.relay.farewells.add(to, rpc, -1)
	for _, m := range rpc.GetPublish() {
		if c := tr.relay.tallied(m.GetTopic()); c != nil {
			c.written.Add(1)
		}
	}
}

func (tr tracer) DropRPC(rpc *pubsub.RPC, _ peer.ID) {
	for _, m := range rpc.GetPublish() {
		if c := tr.relay.tallied(m.GetTopic()); c != nil {
			c.sendDropped.Add(1)
		}
	}
}

func (tr tracer) DuplicateMessage(m *pubsub.Message) {
	if t := tr.relay.joined(m.GetTopic()); t != nil {
		t.duplicates.Add(1)
		t.intake.end()
	}
}

// RejectMessage counts messages that gossipsub rejected before the topic's validator,
// which counts its own refusals.
func (tr tracer) RejectMessage(m *pubsub.Message, reason string) {
	c, early := rejectedEarly[reason]
	if t := tr.relay.joined(m.GetTopic()); t != nil && early {
		t.add(c)
		t.intake.end()
		if c == RejectPolicy {
			tr.relay.guard.judge(m.ReceivedFrom, pubsub.ValidationReject)
		}
	}
}

func (tr tracer) UndeliverableMessage(m *pubsub.Message) {
	if t := tr.relay.joined(m.GetTopic()); t != nil {
		t.add(DropSubscription)
	}
}

// Join is called in the turn of the event loop in which gossipsub begins to take
// messages of the topic, and Leave in the turn in which it ceases to.
func (tr tracer) Join(name string) { tr.setSubscribed(name, true) }

func (tr tracer) Leave(name string) { tr.setSubscribed(name, false) }

func (tr tracer) setSubscribed(name string, is bool) {
	if t := tr.relay.joined(name); t != nil {
		t.subscribed.Store(is)
	}
}

func (tr tracer) Graft(p peer.ID, name string) {
	if t := tr.relay.joined(name); t != nil {
		t.mesh.add(p)
	}
}

func (tr tracer) Prune(p peer.ID, name string) {
	if t := tr.relay.joined(name); t != nil {
		t.mesh.remove(p)
	}
}

// OnClosedOutboundStream removes a lost peer from every mesh: gossipsub does so
// without a Prune.
func (tr tracer) OnClosedOutboundStream(p peer.ID) {
	tr.relay.farewells.forget(p)
	for _, t := range tr.relay.joinedAll() {
		t.mesh.remove(p)
	}
}

func (tracer) OnNewOutboundStream(peer.ID, protocol.ID) {}
func (tracer) ValidateMessage(*pubsub.Message)          {}
func (tracer) ThrottlePeer(peer.ID)                     {}
