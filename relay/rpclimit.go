package relay

import (
	"cmp"
	"fmt"
	"time"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/message"
)

// nwaku applies its message limit to whole RPCs, and stops reading a stream at a larger one.
// gossipsub has one limit for both directions, and go-waku writes RPCs of up to 1 MiB. So RPCs
// are divided after gossipsub has encoded them.

const (
	controlField = 3 // of an RPC

	maxControl = 256 << 10 // bytes in an RPC; gossipsub reads twice as much, announcements of topics included

	// controlFraming is room for the tags and lengths around one topic's control entry.
	controlFraming = 24
)

// go-waku puts all messages of an RPC into a queue of 32 at once, and drops the rest. So the answer to
// an IWANT goes out in batches, with time for the queue in between.
const (
	batchMessages = 16
	batchPause    = 2 * time.Millisecond
)

// isBatch reports whether a length-prefixed RPC begins with several messages.
//
//msgpath:uncounted reads the headers of an RPC's fields, and nothing of a message
func isBatch(framed []byte) bool {
	rpc, _ := protowire.ConsumeBytes(framed)
	first, _, size := protowire.ConsumeField(rpc)
	if first != publishField {
		return false
	}
	second, _, _ := protowire.ConsumeTag(rpc[size:])
	return second == publishField
}

// writeLimit returns the size of the largest RPC that may be written, 0 if that is up to gossipsub.
func (o Options) writeLimit() int {
	if o.Network != NetworkWaku {
		return 0
	}
	return cmp.Or(o.Limits.MaxSize, message.DefaultMaxSize)
}

// checkTopicFits returns an error if no RPC within the limit could announce a message of the topic.
func checkTopicFits(name string, limit int) error {
	if least := len(name) + plainID + 2*controlFraming; limit > 0 && limit < least {
		return fmt.Errorf("the message limit of %d bytes leaves no room for gossip on this topic: want %d or more", limit, least)
	}
	return nil
}

// checkFits returns an error if an RPC with nothing but m is over the limit.
func (r *Relay) checkFits(m *pubsubpb.Message) error {
	limit := r.outbound.writeLimit
	if limit == 0 {
		return nil
	}
	size := protowire.SizeTag(publishField) + protowire.SizeBytes(proto.Size(m))
	if size <= limit {
		return nil
	}
	return fmt.Errorf("%w to relay: %d bytes, and %d with its pubsub topic and framing, limit %d",
		message.ErrTooLarge, len(m.GetData()), size, limit)
}

// A divider turns length-prefixed RPCs into RPCs of at most limit bytes and batchMessages messages
// that say the same. It does not copy messages. It leaves out a part that is over the limit by
// itself: messages and topics are checked before, so that can only be a request for an overlong id.
type divider struct {
	limit    int
	noHaves  bool     // leave announcements out
	withheld int      // ids of the announcements left out
	out      [][]byte // without their lengths
}

// divide takes RPCs that this node has encoded.
//
//msgpath:uncounted reads the headers of an RPC's fields, and nothing of a message
func (d *divider) divide(rpcs []byte) {
	for len(rpcs) > 0 {
		rpc, n := protowire.ConsumeBytes(rpcs)
		rpcs = rpcs[n:]
		for run, messages := 0, 0; len(rpc) > 0; { // rpc[:run] are fields that fit into one RPC
			number, _, size := protowire.ConsumeField(rpc[run:])
			switch field := rpc[run : run+size]; {
			case size > d.limit, number == controlField && (d.noHaves || size > maxControl):
				d.emit(rpc[:run])
				if number == controlField {
					d.divideControl(field)
				}
				rpc, run, messages = rpc[run+size:], 0, 0
			case run+size > d.limit, messages == batchMessages:
				d.emit(rpc[:run])
				rpc, run, messages = rpc[run:], 0, 0
			case run+size == len(rpc):
				d.emit(rpc)
				rpc = nil
			default:
				if run += size; number == publishField {
					messages++
				}
			}
		}
	}
}

func (d *divider) emit(rpc []byte) {
	if len(rpc) > 0 {
		d.out = append(d.out, rpc)
	}
}

// divideControl fills each RPC, because peers heed only ten with announcements in a heartbeat.
//
//msgpath:uncounted decodes and encodes control, no message; neither can fail on what this node has encoded
func (d *divider) divideControl(field []byte) {
	var rpc pubsubpb.RPC
	_ = proto.Unmarshal(field, &rpc)
	room := min(d.limit, maxControl) - protowire.SizeTag(controlField) - protowire.SizeVarint(uint64(d.limit))
	var control []byte
	flush := func() {
		if len(control) > 0 {
			d.emit(protowire.AppendBytes(protowire.AppendTag(nil, controlField, protowire.BytesType), control))
			control = control[:0]
		}
	}
	for _, entry := range d.entries(rpc.GetControl()) {
		size := proto.Size(entry)
		if size > room {
			continue
		}
		if len(control)+size > room {
			flush()
		}
		control, _ = proto.MarshalOptions{}.MarshalAppend(control, entry)
	}
	flush()
}

// entries returns each entry of c as a control message of its own, and long lists of ids as several.
func (d *divider) entries(c *pubsubpb.ControlMessage) (all []*pubsubpb.ControlMessage) {
	room := min(d.limit, maxControl) - controlFraming
	for _, graft := range c.GetGraft() {
		all = append(all, &pubsubpb.ControlMessage{Graft: []*pubsubpb.ControlGraft{graft}})
	}
	for _, prune := range c.GetPrune() {
		all = append(all, &pubsubpb.ControlMessage{Prune: []*pubsubpb.ControlPrune{prune}})
	}
	for _, want := range c.GetIwant() {
		for _, ids := range divideIDs(want.GetMessageIDs(), room) {
			all = append(all, &pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: ids}}})
		}
	}
	for _, unwanted := range c.GetIdontwant() {
		for _, ids := range divideIDs(unwanted.GetMessageIDs(), room) {
			all = append(all, &pubsubpb.ControlMessage{Idontwant: []*pubsubpb.ControlIDontWant{{MessageIDs: ids}}})
		}
	}
	for _, have := range c.GetIhave() {
		if d.noHaves {
			d.withheld += len(have.GetMessageIDs())
			continue
		}
		for _, ids := range divideIDs(have.GetMessageIDs(), room-len(have.GetTopicID())) {
			all = append(all, &pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: have.TopicID, MessageIDs: ids}}})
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
