package relay

import (
	"errors"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Why gossipsub drops a message.
var (
	errValidation = errors.New("relay: validation is too slow")
	errHandler    = errors.New("relay: the store or the stages are too slow")
	errNoQueue    = errors.New("relay: the peer's queue is full, or there is none")
)

// tracer tells a Relay what gossipsub does. Its methods run in gossipsub's event
// loop, or in a validation worker.
type tracer struct{ relay *Relay }

var _ pubsub.RawTracer = tracer{}

// RecvRPC begins each copy received. DuplicateMessage, RejectMessage or the
// validator ends it.
func (tr tracer) RecvRPC(rpc *pubsub.RPC) {
	tr.relay.sweepMeshes()
	for _, s := range rpc.GetSubscriptions() {
		if t := tr.relay.joined(s.GetTopicid()); t != nil {
			t.announced(rpc.From(), s.GetSubscribe())
		}
	}
	for _, m := range rpc.GetPublish() {
		t := tr.relay.joined(m.GetTopic())
		if t == nil || !t.subscribed.Load() { // gossipsub ignores it
			tr.relay.foreign.Add(1)
			continue
		}
		t.intake.beginCopy()
		tr.relay.unvalidated.add()
		t.received.Add(1)
		t.receivedBytes.Add(uint64(len(m.GetData())))
		tr.relay.observe(Received, siteOnRecv, rpc.From(), m)
	}
}

func (tr tracer) DeliverMessage(m *pubsub.Message) {
	if tr.relay.joined(m.GetTopic()) != nil {
		if s := tr.relay.standIns; s != nil {
			s.originals.markDelivered(m.GetTopic(), m.GetData())
		}
		tr.relay.observe(Validated, siteOnValidated, m.ReceivedFrom, m.Message)
	}
}

// SendRPC counts messages, also on a topic left meanwhile. An RPC may hold several
// messages, or only control.
func (tr tracer) SendRPC(rpc *pubsub.RPC, to peer.ID) {
	tr.relay.outbound.queued(to, rpc)
	for _, m := range rpc.GetPublish() {
		if c := tr.relay.tallied(m.GetTopic()); c != nil {
			c.sent.Add(1)
			c.sentBytes.Add(uint64(len(m.GetData())))
			tr.relay.observe(Sent, siteOnSend, to, m)
		}
	}
}

func (tr tracer) SendRPCCompleted(rpc *pubsub.RPC, to peer.ID, _ time.Duration) {
	if !tr.relay.outbound.taken(to, rpc) {
		return
	}
	for _, m := range rpc.GetPublish() {
		if c := tr.relay.tallied(m.GetTopic()); c != nil {
			c.written.Add(1)
		}
	}
}

func (tr tracer) DropRPC(rpc *pubsub.RPC, to peer.ID) {
	for _, m := range rpc.GetPublish() {
		if c := tr.relay.tallied(m.GetTopic()); c != nil {
			c.sendDropped.Add(1)
			tr.relay.outbound.warn(c, to, 1, errNoQueue)
		}
	}
}

func (tr tracer) DuplicateMessage(m *pubsub.Message) {
	if t := tr.relay.joined(m.GetTopic()); t != nil {
		t.duplicates.Add(1)
		tr.relay.unvalidated.withdraw()
		t.intake.end()
	}
}

// RejectMessage counts messages that gossipsub rejected before the topic's validator,
// which counts its own refusals.
func (tr tracer) RejectMessage(m *pubsub.Message, reason string) {
	c, early := rejectedEarly[reason]
	t := tr.relay.joined(m.GetTopic())
	if t == nil || !early {
		return
	}
	if c == RejectPolicy {
		t.add(c)
		tr.relay.guard.judge(m.ReceivedFrom, pubsub.ValidationReject)
	} else {
		tr.relay.drop(t.tallies, c, m.ReceivedFrom, errValidation)
	}
	tr.relay.unvalidated.withdraw()
	t.intake.end()
}

func (tr tracer) UndeliverableMessage(m *pubsub.Message) {
	if t := tr.relay.joined(m.GetTopic()); t != nil {
		t.handling.withdraw()
		tr.relay.drop(t.tallies, DropSubscription, m.ReceivedFrom, errHandler)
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
		t.catchUp(p)
		if tr.relay.streams.inboundOf(p) == nil { // the GRAFT was the last of its stream
			tr.relay.streams.ended.Store(true)
		}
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
	tr.relay.outbound.closed(p)
	tr.relay.streams.forgot(p)
	for _, t := range tr.relay.joinedAll() {
		t.mesh.remove(p)
	}
}

// OnNewOutboundStream makes up for the time in which gossipsub knew a peer and could not
// write to it.
func (tr tracer) OnNewOutboundStream(p peer.ID, _ protocol.ID) {
	tr.relay.streams.relearn(p)
	for _, t := range tr.relay.joinedAll() {
		if t.mesh.contains(p) {
			t.catchUp(p)
		}
	}
}

func (tracer) ValidateMessage(*pubsub.Message) {}
func (tracer) ThrottlePeer(peer.ID)            {}
