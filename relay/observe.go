package relay

import (
	"fmt"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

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

// Observation is one event. Message and Hash are set only on PathBaseline.
type Observation struct {
	Event   Event
	Topic   string
	Peer    peer.ID         // the sender, or the receiver if the event is Sent
	Size    int             // size of the encoded message, in bytes
	Message *pb.WakuMessage // nil if the bytes do not decode
	Hash    message.Hash    // not set if the event is Received
}

// An Observer is told of traffic. It is called for one event at a time, holds up
// gossipsub's event loop meanwhile, and must neither block nor change the Observation's
// message.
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
	data := m.GetData() // named once: see "Identical machine code" in package provezero
	o := Observation{Event: event, Topic: m.GetTopic(), Peer: p, Size: len(data)}
	if r.opts.Path == PathBaseline {
		env := r.wrap(o.Topic, data)
		o.Message, _ = env.Message(site) // the validator refuses bytes that are no message
		if event != Received && o.Message != nil {
			o.Hash, _ = env.Hash(site)
		}
	}
	r.tell(o)
}

func (r *Relay) tell(o Observation) {
	r.observing.Lock()
	defer r.observing.Unlock()
	for _, observer := range r.opts.Observers {
		observer(o)
	}
}
