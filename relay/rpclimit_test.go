package relay

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// statements lists what an RPC says, however it is divided.
func statements(rpc *pubsubpb.RPC) (all []string) {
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

// anyRPC draws an RPC of which each part fits the limit by itself, but for the ids that begin with "overlong".
func anyRPC(t *rapid.T, limit int) *pubsubpb.RPC {
	topic := proto.String(strings.Repeat("t", rapid.IntRange(1, limit-plainID-2*controlFraming).Draw(t, "topic")))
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

func TestDivider(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		d := divider{limit: rapid.IntRange(100, 1000).Draw(t, "limit"), noHaves: rapid.Bool().Draw(t, "noHaves")}
		var rpcs []byte
		var want, got []string
		for range 2 {
			rpc := anyRPC(t, d.limit)
			data, err := proto.Marshal(rpc)
			if err != nil {
				t.Fatal(err)
			}
			rpcs, want = append(rpcs, framed(data)...), append(want, statements(rpc)...)
		}
		want = slices.DeleteFunc(want, func(s string) bool {
			return strings.HasPrefix(s, "want overlong") || d.noHaves && strings.HasPrefix(s, "have ")
		})
		d.divide(rpcs)
		for _, data := range d.out {
			var rpc pubsubpb.RPC
			if err := proto.Unmarshal(data, &rpc); err != nil || len(data) > d.limit {
				t.Fatalf("RPC of %d bytes: %v", len(data), err)
			}
			got = append(got, statements(&rpc)...)
		}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("%d statements, want %d", len(got), len(want))
		}
	})
}

// TestWakuRPCLimit: the node reads RPCs that are several times the limit, and answers within it.
func TestWakuRPCLimit(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, unknown = 9, 5000
		n := start(t, onWaku)
		l := listen(t, n)
		all := samples(t, 0, messages, 100_000)
		dial(t, n).send(topicA, all...)
		n.passed.wait(t, "deliveries", messages)

		want, have := new(pubsubpb.ControlIWant), &pubsubpb.ControlIHave{TopicID: proto.String(topicA)}
		for _, data := range all {
			want.MessageIDs = append(want.MessageIDs, sha256ID(data))
		}
		for i := range unknown {
			have.MessageIDs = append(have.MessageIDs, fmt.Sprintf("%032d", i))
		}
		l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{want}, Ihave: []*pubsubpb.ControlIHave{have}}})
		left := messages + unknown
		l.await("answer", func(rpc *pubsubpb.RPC) bool {
			if size := proto.Size(rpc); size > message.DefaultMaxSize {
				t.Errorf("RPC of %d bytes", size)
			}
			left -= len(rpc.GetPublish())
			for _, w := range rpc.GetControl().GetIwant() {
				left -= len(w.GetMessageIDs())
			}
			return left == 0
		})
	})
}

// TestWakuBatches: a peer that enters the mesh late is told again of what it has missed, and gets it
// in RPCs that go-waku's queue of 32 messages has room for.
func TestWakuBatches(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 100
		n := start(t, Options{Network: NetworkWaku, AllowNoPeers: true})
		l := listen(t, n)
		n.burst(0, messages, 8)
		l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Graft: []*pubsubpb.ControlGraft{{TopicID: proto.String(topicA)}}}})
		last := sha256ID(encode(t, sample(messages-1, 8)))
		ids := l.awaitHave(last)
		l.awaitHave(last)
		l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: ids}}}})
		left := len(ids)
		l.await("answer", func(rpc *pubsubpb.RPC) bool {
			if len(rpc.GetPublish()) > 32 {
				t.Errorf("%d messages in one RPC", len(rpc.GetPublish()))
			}
			left -= len(rpc.GetPublish())
			return left == 0
		})
	})
}

// TestWakuLargestMessage: a message that fills an RPC is relayed. With one byte more it is valid, but
// is neither published, forwarded nor announced.
func TestWakuLargestMessage(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const largest = message.DefaultMaxSize - len(topicA) - 10
		n := start(t, onWaku)
		l := listen(t, n)
		l.graft(topicA)
		n.waitMesh(topicA, 1)
		over := encode(t, exactly(t, largest+1))
		if _, err := n.PublishBytes(t.Context(), topicA, over); !errors.Is(err, message.ErrTooLarge) {
			t.Errorf("publish of %d bytes: %v", len(over), err)
		}
		fills := encode(t, exactly(t, largest))
		w := dial(t, n)
		w.send(topicA, over)
		n.passed.wait(t, "deliveries", 1)
		w.send(topicA, fills)
		l.await("message", func(rpc *pubsubpb.RPC) bool {
			if size := proto.Size(rpc); len(rpc.GetPublish()) > 0 && size != message.DefaultMaxSize {
				t.Errorf("RPC of %d bytes, want the limit", size)
			}
			return len(rpc.GetPublish()) > 0
		})
		l.subscribe(topicA) // asks for a catch-up
		if ids := l.awaitHave(sha256ID(fills)); len(ids) != 1 {
			t.Errorf("%d messages announced, want only the one that fits", len(ids))
		}
		if s := n.on(topicA); s.Unforwarded != 1 || s.Sent != 1 || s.PublishRefused != 1 {
			t.Errorf("want one each unforwarded, sent and refused: %+v", s)
		}
	})
}
