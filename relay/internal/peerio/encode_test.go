package peerio

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// entriesOf flattens rpc into one string per subscription, message, GRAFT, PRUNE and message id, so that tests can
// compare contents regardless of RPC boundaries.
func entriesOf(rpc *pubsubpb.RPC) (all []string) {
	add := func(kind string, values ...string) {
		for _, v := range values {
			all = append(all, kind+" "+v)
		}
	}
	for _, s := range rpc.GetSubscriptions() {
		add("subscribe", s.GetTopicid())
	}
	for _, m := range rpc.GetPublish() {
		add("publish "+m.GetTopic(), string(m.GetData()))
	}
	c := rpc.GetControl()
	for _, g := range c.GetGraft() {
		add("graft", g.GetTopicID())
	}
	for _, p := range c.GetPrune() {
		add("prune "+p.GetTopicID(), fmt.Sprint(p.GetBackoff()))
	}
	for _, h := range c.GetIhave() {
		add("have "+h.GetTopicID(), h.GetMessageIDs()...)
	}
	for _, w := range c.GetIwant() {
		add("want", w.GetMessageIDs()...)
	}
	for _, w := range c.GetIdontwant() {
		add("dontwant", w.GetMessageIDs()...)
	}
	return all
}

// drawRPC draws an RPC in which each entry fits into limit bytes, except for ids that begin with "overlong".
func drawRPC(t *rapid.T, limit int) *pubsubpb.RPC {
	topic := new(strings.Repeat("t", rapid.IntRange(1, limit-32-2*ControlOverhead).Draw(t, "topic")))
	upTo := func(n int) int { return rapid.IntRange(0, n).Draw(t, "number") }
	ids := func() (ids []string) {
		for i := range upTo(40) {
			ids = append(ids, fmt.Sprintf("%032d", i))
		}
		return ids
	}
	rpc := &pubsubpb.RPC{Control: new(pubsubpb.ControlMessage)}
	for range upTo(3) {
		rpc.Subscriptions = append(rpc.Subscriptions, &pubsubpb.RPC_SubOpts{Topicid: topic})
	}
	for i := range upTo(4) {
		rpc.Publish = append(rpc.Publish, &pubsubpb.Message{Topic: topic, Data: bytes.Repeat([]byte{byte(i)}, upTo(limit-len(*topic)-9))})
	}
	for c, i := rpc.Control, upTo(3); i > 0; i-- {
		c.Graft = append(c.Graft, &pubsubpb.ControlGraft{TopicID: topic})
		c.Prune = append(c.Prune, &pubsubpb.ControlPrune{TopicID: topic, Backoff: proto.Uint64(60)})
		c.Ihave = append(c.Ihave, &pubsubpb.ControlIHave{TopicID: topic, MessageIDs: ids()})
		c.Iwant = append(c.Iwant, &pubsubpb.ControlIWant{MessageIDs: slices.Concat(ids(), []string{"overlong" + strings.Repeat("x", limit)}[:upTo(1)], ids())})
		c.Idontwant = append(c.Idontwant, &pubsubpb.ControlIDontWant{MessageIDs: ids()})
	}
	return rpc
}

// A queue splits RPCs to fit WriteLimit, and loses nothing except ids that exceed the limit by themselves.
func TestEncode(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		q := newTestQueue()
		q.opts.WriteLimit = rapid.IntRange(100, 1000).Draw(t, "limit")
		var want, got []string
		for range 2 {
			rpc := drawRPC(t, q.opts.WriteLimit)
			want = append(want, entriesOf(rpc)...)
			for _, m := range rpc.GetPublish() {
				if rapid.Bool().Draw(t, "hidden") {
					HideData(m)
				}
			}
			q.push(rpc)
		}
		want = slices.DeleteFunc(want, func(s string) bool { return strings.HasPrefix(s, "want overlong") })
		var out bytes.Buffer
		q.finish()
		if err := q.writeTo(t.Context(), &out); err != nil {
			t.Fatal(err)
		}
		for rest := out.Bytes(); len(rest) > 0; {
			data, n := protowire.ConsumeBytes(rest)
			var rpc pubsubpb.RPC
			if err := proto.Unmarshal(data, &rpc); err != nil || len(data) > q.opts.WriteLimit {
				t.Fatalf("RPC of %d bytes: %v", len(data), err)
			}
			got, rest = append(got, entriesOf(&rpc)...), rest[n:]
		}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("%d entries, want %d", len(got), len(want))
		}
	})
}

// A message is forwarded with its unknown protobuf fields.
func TestUnknownFields(t *testing.T) {
	m := newMessage(0, 300)
	m.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), "x"))
	want, err := proto.Marshal(&pubsubpb.RPC{Publish: []*pubsubpb.Message{m}})
	if got := appendMessage(nil, m, false); err != nil || !bytes.Equal(got, framed(want)) {
		t.Errorf("encoded as %x, want %x: %v", got, framed(want), err)
	}
}
