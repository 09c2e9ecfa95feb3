package relay

import (
	"context"
	"strings"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// Validate refuses options with which gossipsub would fail to start, or send IDONTWANTs larger than the message.
func TestValidateTuning(t *testing.T) {
	err := Options{
		ValidateWorkers: -1, IDontWantThreshold: minIDontWantThreshold() - 1,
		ValidateInline: InlineNever + 1,
	}.Validate()
	for _, want := range []string{"ValidateWorkers -1", "IDontWantThreshold 767", "768 or more", "ValidateInline 3"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no word of %q in: %v", want, err)
		}
	}
	for _, threshold := range []int{0, minIDontWantThreshold(), 1 << 20, IDontWantOff} {
		if err := (Options{IDontWantThreshold: threshold}).Validate(); err != nil {
			t.Errorf("threshold %d: %v", threshold, err)
		}
	}
}

// minIDontWantThreshold must be at least the size of one gossip id for each peer of a full mesh.
func TestGossipIDFitsThreshold(t *testing.T) {
	if id := GossipID(topicA, encode(t, sample(0, 100))); len(id)*pubsub.GossipSubDhi > minIDontWantThreshold() {
		t.Errorf("a full mesh is told %d bytes, the least threshold is %d",
			len(id)*pubsub.GossipSubDhi, minIDontWantThreshold())
	}
}

// A node sends IDONTWANT only for messages of at least IDontWantThreshold bytes.
func TestIDontWantThreshold(t *testing.T) {
	for _, tt := range []struct {
		name      string
		threshold int
		unwanted  int
	}{
		{"default", 0, 1}, {"lower", 1024, 2}, {"off", IDontWantOff, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				n, b := start(t, Options{IDontWantThreshold: tt.threshold}), newBare(t, pubsub.GossipSubID_v12)
				p2ptest.Connect(t, b.host, n.host)
				n.waitMesh(topicA, 1)
				for i, size := range []int{100, 2_000, 100_000, 100} { // the last message arrives after all IDONTWANTs
					n.publish(topicA, sample(i, size))
					if _, err := b.sub.Next(p2ptest.Deadline(t)); err != nil {
						t.Fatal(err)
					}
				}
				if unwanted := b.tracer.unwanted.load(); unwanted != tt.unwanted {
					t.Errorf("told of %d messages, want %d", unwanted, tt.unwanted)
				}
			})
		})
	}
}

// A slow inline validator blocks the only worker, so the second message fills the queue and the third is dropped. By
// default a validator runs in a goroutine of its own, and nothing is dropped.
func TestValidateInline(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		for mode, inline := range map[Inline]bool{InlineAlways: true, InlineAuto: false, InlineNever: false} {
			g := newGate(t)
			n := startImpatient(t, Options{
				ValidateInline: mode, ValidateWorkers: 1, ValidateQueue: 1,
				Validators: []Validator{func(ctx context.Context, env *message.Envelope) error { return g.pass(ctx, env) }},
			})
			w := dial(t, n)
			want := uint64(0)
			for i := range 3 {
				w.send(topicA, encode(t, sample(i, 8)))
				n.seen[Received].wait(t, "copies", i+1)
				if i == 0 || !inline {
					g.waiting.wait(t, "messages in validation", i+1)
				}
			}
			if inline {
				want = 1
			}
			n.syncEventLoop(t) // the last message has been queued or dropped
			g.open()
			n.awaitValidation(t, topicA)
			n.closeAndCheck()
			if s := n.stats(topicA); s.Causes[DropQueue] != want || s.Delivered != 3-want {
				t.Errorf("inline %v: want %d dropped of 3: %+v", mode, want, s)
			}
		}
	})
}

// With InlineAuto, a topic validates inline only if neither Options nor Join has given it a validator.
func TestInlineAuto(t *testing.T) {
	pass := func(context.Context, *message.Envelope) error { return nil }
	for name, tt := range map[string]struct {
		options Options
		join    []Validator
		want    bool
	}{
		"none":       {Options{}, nil, true},
		"of all":     {Options{Validators: []Validator{pass}}, nil, false},
		"of a topic": {Options{}, []Validator{pass}, false},
		"never":      {Options{ValidateInline: InlineNever}, nil, false},
		"always":     {Options{ValidateInline: InlineAlways}, []Validator{pass}, true},
	} {
		n := start(t, tt.options)
		if err := n.Join(topicB, tt.join...); err != nil {
			t.Fatal(err)
		}
		if got := n.joined(topicB).validatesInline(); got != tt.want {
			t.Errorf("%s: inline %t, want %t", name, got, tt.want)
		}
	}
}

// RecvRPC counts the ids in IDONTWANTs.
func (g *controlTracer) RecvRPC(rpc *pubsub.RPC) {
	for range idontwantIDs(rpc.GetControl()) {
		g.unwanted.add()
	}
}

func idontwantIDs(c *pubsubpb.ControlMessage) (ids []string) {
	for _, d := range c.GetIdontwant() {
		ids = append(ids, d.GetMessageIDs()...)
	}
	return ids
}
