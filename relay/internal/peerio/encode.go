package peerio

import (
	"encoding/binary"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Numbers of protobuf fields.
const (
	PublishField = 2 // of an RPC: a message
	controlField = 3 // of an RPC
	DataField    = 2 // of a message
	LabelField   = 3 // of a message: its seqno
	TopicField   = 4 // of a message
)

const (
	maxControl = 256 << 10 // bytes in an RPC; gossipsub reads twice as much

	// ControlFraming is room for the tags and lengths around one topic's control entry.
	ControlFraming = 24
)

// LabelBytes is the length of a label: a seqno that is written only to streams of Options.Labelled.
const LabelBytes = 8

// AppendLabel appends the field of a label, unless that is nil.
//
//msgpath:uncounted encodes a label, and nothing of a message
func AppendLabel(b, label []byte) []byte {
	if label == nil {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, LabelField, protowire.BytesType), label)
}

// Hide moves the data of a message into the capacity of an empty slice, where [Data] finds it. gossipsub
// encodes the answers to requests, in vain, and then has nothing to copy.
func Hide(m *pb.Message) { m.Data = m.Data[:0:len(m.Data)] }

// Data returns the data of a message that has some, hidden or not.
func Data(m *pb.Message) []byte {
	if len(m.Data) == 0 {
		return m.Data[:cap(m.Data)]
	}
	return m.Data
}

// appendMessage appends a length-prefixed RPC with one message, which has no author and no signature.
// It takes the place of the copy that gossipsub's RPC encoder would make, which no counter counts either.
//
//msgpath:uncounted frames a message's bytes as they are
func appendMessage(b []byte, m *pb.Message, labelled bool) []byte {
	var space [2 + LabelBytes]byte
	label := space[:0]
	if labelled {
		label = AppendLabel(label, m.Seqno)
	}
	data, unknown := Data(m), m.ProtoReflect().GetUnknown()
	size := protowire.SizeTag(DataField) + protowire.SizeBytes(len(data)) + len(label) +
		protowire.SizeTag(TopicField) + protowire.SizeBytes(len(m.GetTopic())) + len(unknown)
	b = binary.AppendUvarint(b, uint64(protowire.SizeTag(PublishField)+protowire.SizeBytes(size)))
	b = binary.AppendUvarint(protowire.AppendTag(b, PublishField, protowire.BytesType), uint64(size))
	b = binary.AppendUvarint(protowire.AppendTag(b, DataField, protowire.BytesType), uint64(len(data)))
	b = append(append(b, data...), label...)
	b = protowire.AppendString(protowire.AppendTag(b, TopicField, protowire.BytesType), m.GetTopic())
	return append(b, unknown...)
}

// encodeControl returns length-prefixed RPCs of at most limit bytes with these subscriptions and control. It
// fills each, because peers heed only ten with announcements in a heartbeat. It leaves out a part that is over
// the limit by itself: topics are checked before, so that can only be a request for an overlong id.
//
//msgpath:uncounted encodes control, no message; it cannot fail
func encodeControl(subscriptions []*pb.RPC_SubOpts, c *pb.ControlMessage, limit int) (rpcs []byte) {
	limit = min(limit, maxControl)
	rpc := &pb.RPC{Subscriptions: subscriptions, Control: c}
	flush := func() {
		if size := proto.Size(rpc); size > 0 {
			rpcs, _ = proto.MarshalOptions{}.MarshalAppend(binary.AppendUvarint(rpcs, uint64(size)), rpc)
		}
	}
	if proto.Size(rpc) > limit {
		rpc = new(pb.RPC)
		used := 0 // the parts share one header of control, so their sum is a little too high
		for _, part := range parts(subscriptions, c, limit-ControlFraming) {
			size := proto.Size(part)
			if size > limit {
				continue
			}
			if used+size > limit {
				flush()
				rpc, used = new(pb.RPC), 0
			}
			proto.Merge(rpc, part)
			used += size
		}
	}
	flush()
	return rpcs
}

// parts returns each subscription and each entry of c as an RPC of its own, and a list of ids as several if
// it takes more than room bytes.
func parts(subscriptions []*pb.RPC_SubOpts, c *pb.ControlMessage, room int) (all []*pb.RPC) {
	add := func(c *pb.ControlMessage) { all = append(all, &pb.RPC{Control: c}) }
	for _, s := range subscriptions {
		all = append(all, &pb.RPC{Subscriptions: []*pb.RPC_SubOpts{s}})
	}
	for _, graft := range c.GetGraft() {
		add(&pb.ControlMessage{Graft: []*pb.ControlGraft{graft}})
	}
	for _, prune := range c.GetPrune() {
		add(&pb.ControlMessage{Prune: []*pb.ControlPrune{prune}})
	}
	for _, want := range c.GetIwant() {
		for _, ids := range divideIDs(want.GetMessageIDs(), room) {
			add(&pb.ControlMessage{Iwant: []*pb.ControlIWant{{MessageIDs: ids}}})
		}
	}
	for _, unwanted := range c.GetIdontwant() {
		for _, ids := range divideIDs(unwanted.GetMessageIDs(), room) {
			add(&pb.ControlMessage{Idontwant: []*pb.ControlIDontWant{{MessageIDs: ids}}})
		}
	}
	for _, have := range c.GetIhave() {
		for _, ids := range divideIDs(have.GetMessageIDs(), room-len(have.GetTopicID())) {
			add(&pb.ControlMessage{Ihave: []*pb.ControlIHave{{TopicID: have.TopicID, MessageIDs: ids}}})
		}
	}
	return all
}

// divideIDs returns lists of ids that each take at most room bytes, or have a single id.
func divideIDs(ids []string, room int) (lists [][]string) {
	first, used := 0, 0
	for i, id := range ids {
		size := 1 + protowire.SizeBytes(len(id))
		if used+size > room && i > first {
			lists, first, used = append(lists, ids[first:i]), i, 0
		}
		used += size
	}
	return append(lists, ids[first:])
}
