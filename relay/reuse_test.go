package relay

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay/internal/peerio"
	"github.com/msgpath/msgpath/relay/internal/trees"
)

// A stage may keep its Envelopes, while the publisher reuses its message and the streams reuse their buffers.
func TestKeptMessagesOutlastLaterOnes(t *testing.T) {
	const messages, size = 8, 1000
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				kept := make(chan *message.Envelope, 2*messages)
				keep := func(_ context.Context, env *message.Envelope) error { kept <- env; return nil }
				o := Options{Path: path, Stages: []Stage{keep}}
				a, b := pair(t, o, o)
				want := make(map[message.Hash][]byte)
				for i := range messages {
					m := sample(i, size)
					want[a.publish(topicA, m)] = encode(t, m)
					clear(m.Payload)
					b.deliveries.wait(t, "deliveries", i+1)
				}
				a.deliveries.wait(t, "own deliveries", messages)
				for range 2 * messages {
					env := <-kept
					hash, err := env.Hash(siteAsk)
					if err := errors.Join(err, checkUnmodified(message.Blake3, env)); err != nil {
						t.Fatal(err)
					}
					if env.Topic() != topicA || !bytes.Equal(env.Bytes(), want[hash]) {
						t.Fatalf("a kept message on %q is none of those that were published", env.Topic())
					}
				}
			})
		})
	}
}

// The bytes after the message in the caller's buffer may be private, and must not be sent.
func TestPublishBytesSendsNoSpareCapacity(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				var got []byte
				look := func(_ context.Context, env *message.Envelope) error { got = env.Bytes(); return nil }
				a, b := pair(t, Options{Path: path}, Options{Path: path, Stages: []Stage{look}})
				want := encode(t, sample(0, 100))
				buffer := slices.Clip(slices.Concat(want, bytesField(99, []byte("private"))))
				if _, err := a.PublishBytes(p2ptest.Deadline(t), topicA, buffer[:len(want)]); err != nil {
					t.Fatal(err)
				}
				b.deliveries.wait(t, "deliveries", 1)
				if !bytes.Equal(got, want) {
					t.Errorf("%d bytes arrived of a message of %d", len(got), len(want))
				}
			})
		})
	}
}

// The caller may reuse the slice that it has passed to Join. Spare capacity in Options.Validators does not make two
// topics share their validators.
func TestJoinKeepsItsOwnValidators(t *testing.T) {
	accept := func(context.Context, *message.Envelope) error { return nil }
	reject := func(context.Context, *message.Envelope) error { return errRefused }
	for name, common := range map[string][]Validator{"none in common": nil, "one in common": append(make([]Validator, 0, 2), accept)} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				n := start(t, Options{Validators: common, AllowNoPeers: true})
				own := []Validator{reject}
				if err := n.Join("strict", own...); err != nil {
					t.Fatal(err)
				}
				own[0] = accept
				if err := n.Join("lenient", own...); err != nil {
					t.Fatal(err)
				}
				if _, err := n.Publish(p2ptest.Deadline(t), "strict", sample(0, 8)); !errors.Is(err, errRefused) {
					t.Errorf("error %v, want that of the topic's own validator", err)
				}
			})
		})
	}
}

// New must not modify the caller's Options, which may be used for a second relay.
func TestCheckSharingDoesNotModifyOptions(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		o := Options{CheckSharing: true, Stages: []Stage{askHash}}
		if _, err := New(p2ptest.Host(t), o); err != nil {
			t.Fatal(err)
		}
		if reflect.ValueOf(o.Stages[0]).Pointer() != reflect.ValueOf(askHash).Pointer() {
			t.Error("New has replaced a stage in the caller's slice")
		}
	})
}

// The filter must not modify its input, which is part of gossipsub's RPC.
func TestSubscriptionFilterDoesNotModifyItsInput(t *testing.T) {
	subs := subOpts(true, strings.Repeat("x", MaxTopicBytes+1), topicA)
	want := slices.Clone(subs)
	allowed, err := newSubscriptionFilter(MaxPeerTopics, slog.New(slog.DiscardHandler)).
		FilterIncomingSubscriptions("peer", subs)
	if err != nil || len(allowed) != 1 {
		t.Fatalf("%d topics passed, want 1: %v", len(allowed), err)
	}
	if !slices.Equal(subs, want) {
		t.Error("the filter has changed its input")
	}
}

// The cache of originals must copy a message, because the stream reuses the buffer that the message was read into.
func TestOriginalOutlastsItsField(t *testing.T) {
	s := standInsOnA()
	var found []*original
	note := func(o *original) bool { found = append(found, o); return true }
	for range 2 {
		field := bytesField(peerio.PublishField, bytesField(peerio.DataField, []byte("data")), bytesField(peerio.TopicField, []byte(topicA)))
		s.replace(field, note)
		clear(field)
	}
	if first := found[0]; first != found[1] {
		t.Errorf("the original has become %q on %q", first.data, first.topic)
	}
}

// A tree's label (Seqno) must survive standIns.replace even as a message's first field. replace works in place, and for
// some topic lengths it writes a longer header, which overlaps that field.
func TestStandInKeepsALeadingLabel(t *testing.T) {
	for length := 1; length < 128; length++ {
		want := &pubsubpb.Message{Seqno: []byte("a label!"), Topic: new(strings.Repeat("t", length)), Data: []byte("data")}
		s := newStandIns(func([]byte) (string, bool) { return want.GetTopic(), true })
		rpc := bytesField(peerio.PublishField, bytesField(peerio.LabelField, want.Seqno),
			bytesField(peerio.TopicField, []byte(want.GetTopic())), bytesField(peerio.DataField, want.Data))
		rpcs, err := readRPCs(framed(rpc), len(rpc), s.replaceAll)
		if len(rpcs) != 1 || !errors.Is(err, io.EOF) {
			t.Fatalf("topic of %d bytes: %d RPCs, %v", length, len(rpcs), err)
		}
		s.restore(&pubsub.RPC{RPC: pubsubpb.RPC{Publish: rpcs[0].GetPublish()}})
		if got := rpcs[0].GetPublish()[0]; !proto.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

// A message that was announced instead of sent keeps its tree's label, even if a message with another label is
// forwarded before the IWANT arrives.
func TestWithheldCopyKeepsItsLabel(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		_, parent, other, request := startWithholding(t)
		other.expectRPCs("have")
		parent.sendLabelled(encode(t, sample(2, 100)), firstLabel+1)
		other.expectRPCs("message label 2")
		other.control(request)
		other.expectRPCs("message label 1")
	})
}

// gossipsub shares one RPC among all recipients of a message. So treeRouting.send must copy the RPC before it adds the
// IHAVEs for one peer.
func TestPiggybackedIHavesReachOnlyOnePeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, parent, other, _ := startWithholding(t)
		time.Sleep(trees.MaxRepairDelay / 10) // an idle node sends its first IHAVE early, and delays the next
		parent.sendLabelled(encode(t, sample(2, 100)), firstLabel)
		time.Sleep(trees.MaxRepairDelay / 4)
		shared := &pubsubpb.RPC{Publish: []*pubsubpb.Message{{Topic: new(topicA), Data: encode(t, sample(3, 100))}}}
		n.treeRouting.send(other.host.ID(), "id", shared)
		if shared.Control != nil {
			t.Errorf("the other recipients get %v", shared.Control)
		}
		time.Sleep(hopDelay)
		if len(other.rpcs) != 3 {
			t.Errorf("%d RPCs, want the early announcement, the copy and the announcement that goes along", len(other.rpcs))
		}
	})
}

func TestGossipIDOutlastsTheNext(t *testing.T) {
	for _, data := range [][]byte{encode(t, sample(0, 100)), {0xff}} {
		id := GossipID(topicA, data)
		want := strings.Clone(id)
		if GossipID(topicB, data); id != want {
			t.Errorf("id %x has become %x", want, id)
		}
	}
}

// GossipID must not return its hasher to the pool while still using it. With one processor, a goroutine that preempts
// the call would take that hasher and corrupt the id.
func TestPreemptedGossipIDIsUnchanged(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	long := bytesField(99, make([]byte, 1<<20))
	want := GossipID(topicA, long)
	var rival sync.WaitGroup
	var turns atomic.Int64
	var done atomic.Bool
	defer rival.Wait()
	defer done.Store(true)
	rival.Go(func() {
		for !done.Load() {
			GossipID(topicB, nil)
			turns.Add(1)
			runtime.Gosched()
		}
	})
	for preempted := 0; preempted < 3; {
		before := turns.Load()
		if got := GossipID(topicA, long); got != want {
			t.Fatalf("id %x beside another goroutine, and %x alone", got, want)
		}
		if turns.Load() != before {
			preempted++
		}
	}
}
