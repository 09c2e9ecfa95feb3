package relay

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/msgpath/msgpath/relay/internal/peerio"
)

// A ticket is the data of a stand-in: the relay's secret, which no peer can know, and a number.
type ticket [secretBytes + 8]byte

const secretBytes = 16

// standIns takes messages past gossipsub's decoder, which would allocate and copy every copy of
// them. The peer's stream yields a stand-in of a few bytes, and gossipsub's RPC inspector, the
// first to see the decoded RPC, puts the bytes of the message's original in its place.
//
// From there on gossipsub and the tracer see the message that the peer has sent. They must, unless
// it was delivered: its first copy may have found a queue full, or its senders are to be penalised.
type standIns struct {
	originals *originals
	joined    func(topic []byte) (name string, ok bool)
	secret    [secretBytes]byte

	mu      sync.Mutex
	issued  uint64
	pending map[ticket]*original // at most one for each stream, and gossipsub's queue of 32 RPCs
}

func newStandIns(joined func(topic []byte) (name string, ok bool)) *standIns {
	s := &standIns{originals: newOriginals(), joined: joined, pending: make(map[ticket]*original)}
	_, _ = rand.Read(s.secret[:]) // never fails
	return s
}

// replace returns the stand-in for an RPC's field that holds a message, in the field's own memory
// if it fits. It returns the field as it is if the topic is not joined, or if the message has
// anything but a topic, data and a label: gossipsub is the judge of signatures and unknown fields. It
// returns nil if skip has taken the message. One with a label is not skipped: its duplicates close links.
//
//msgpath:uncounted encodes a ticket, and nothing of a message
func (s *standIns) replace(field []byte, skip func(*original) bool) []byte {
	topic, data, label, ok := plainMessage(field)
	if !ok {
		return field
	}
	name, ok := s.joined(topic)
	if !ok {
		return field
	}
	o := s.originals.intern(name, data, detach)
	if label == nil && skip(o) {
		return nil
	}
	t := s.issue(o)
	size := protowire.SizeTag(peerio.DataField) + protowire.SizeBytes(len(t)) + protowire.SizeTag(peerio.TopicField) + protowire.SizeBytes(len(name))
	var space [2 + peerio.LabelBytes]byte
	labelField := peerio.AppendLabel(space[:0], label) // before its bytes are overwritten
	field = protowire.AppendVarint(protowire.AppendTag(field[:0], peerio.PublishField, protowire.BytesType), uint64(size+len(labelField)))
	field = append(field, labelField...)
	field = protowire.AppendString(protowire.AppendTag(field, peerio.TopicField, protowire.BytesType), name)
	return protowire.AppendBytes(protowire.AppendTag(field, peerio.DataField, protowire.BytesType), t[:])
}

// detach copies a message's data out of the buffer in which it was read. It takes the place of
// the copy that gossipsub's RPC decoder makes on the other paths, which no counter counts either.
func detach(data []byte) []byte { return bytes.Clone(data) }

func (s *standIns) issue(o *original) (t ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.issued++
	*(*[secretBytes]byte)(t[:]) = s.secret
	binary.LittleEndian.PutUint64(t[secretBytes:], s.issued)
	s.pending[t] = o
	return t
}

// restore turns the stand-ins of a decoded RPC into the messages that they stand for.
func (s *standIns) restore(rpc *pubsub.RPC) {
	for _, m := range rpc.GetPublish() {
		if len(m.Data) != len(ticket{}) {
			continue
		}
		if o := s.redeem(ticket(m.Data)); o != nil {
			m.Data = o.data
		}
	}
}

func (s *standIns) redeem(t ticket) *original {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.pending[t]
	delete(s.pending, t)
	return o
}

// plainMessage returns the parts of an RPC's field that holds a message. ok is false unless the
// message consists of one topic, one data field that is not empty, and at most one label.
func plainMessage(field []byte) (topic, data, label []byte, ok bool) {
	number, m, rest := cutBytesField(field)
	if number != peerio.PublishField || len(rest) > 0 {
		return nil, nil, nil, false
	}
	for len(m) > 0 {
		var value []byte
		switch number, value, m = cutBytesField(m); {
		case number == peerio.DataField && data == nil:
			data = value
		case number == peerio.TopicField && topic == nil:
			topic = value
		case number == peerio.LabelField && label == nil && len(value) == peerio.LabelBytes:
			label = value
		default:
			return nil, nil, nil, false
		}
	}
	return topic, data, label, topic != nil && len(data) > 0
}

// cutBytesField splits off the first field of b. The number is 0 unless it is length-delimited.
//
//msgpath:uncounted reads the header of a field
func cutBytesField(b []byte) (number protowire.Number, value, rest []byte) {
	number, kind, tag := protowire.ConsumeTag(b)
	if tag < 0 || kind != protowire.BytesType {
		return 0, nil, nil
	}
	value, n := protowire.ConsumeBytes(b[tag:])
	if n < 0 {
		return 0, nil, nil
	}
	return number, value, b[tag+n:]
}
