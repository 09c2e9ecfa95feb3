package node

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// newLight returns a light client that is connected to the given node, and the keys of the messages pushed to it.
func newLight(t *testing.T, to *running) (*filter.Client, keyChan) {
	t.Helper()
	got := make(keyChan, 100)
	return newLightWith(t, to, filter.ClientOptions{Handle: func(_ peer.ID, env *message.Envelope) {
		if err := got.stage(t.Context(), env); err != nil {
			t.Error(err)
		}
	}}), got
}

func newLightWith(t *testing.T, to *running, o filter.ClientOptions) *filter.Client {
	t.Helper()
	h, err := libp2p.New(append(HostOptions(Options{}), p2ptest.Transport(t))...)
	if err != nil {
		t.Fatal(err)
	}
	c, err := filter.NewClient(h, o)
	if err != nil {
		t.Fatal(err)
	}
	ran := make(chan error, 1)
	go func() { ran <- c.Run(t.Context()) }()
	t.Cleanup(func() {
		c.Close()
		if err := <-ran; err != nil {
			t.Error(err)
		}
		h.Close()
	})
	<-c.Ready()
	if err := h.Connect(p2ptest.Deadline(t), to.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	return c
}

// A node pushes what it relayed and stored to light clients, with each relay.Path.
func TestFilter(t *testing.T) {
	for path := relay.PathBaseline; path <= relay.PathZerocopy; path++ {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				const n = 10
				oa, ob := options(shard0, shard1), options(shard0, shard1)
				oa.Relay.Path, ob.Relay.Path = path, path
				ob.Archive = "memory"
				ob.Sync = true
				ob.Filter = new(filter.Options)
				a, b := run(t, oa), run(t, ob)
				connect(t, a, b, shard0, shard1)
				light, got := newLight(t, b)
				if err := light.Subscribe(p2ptest.Deadline(t), b.ID(), shard0, "/test/1/node/proto"); err != nil {
					t.Fatal(err)
				}
				publish(t, a, shard1, n, 2*n) // the client has not subscribed to shard1
				want := publish(t, a, shard0, 0, n)
				if diff := cmp.Diff(want, got.take(t, n)); diff != "" {
					t.Errorf("pushed (-want +got):\n%s", diff)
				}
				for _, text := range []string{
					"msgpath_filter_subscribers 1\n",
					"msgpath_filter_topics 1\n",
					"msgpath_filter_queue_messages 0\n",
					`msgpath_filter_messages_total{outcome="due"} 10` + "\n",
					`msgpath_filter_pushes_total{outcome="queue"} 0` + "\n",
					`msgpath_filter_requests_total{outcome="accepted"} 1` + "\n",
					`msgpath_filter_removed_total{cause="expired"} 0` + "\n",
				} {
					expect(t, b.Node, "/metrics", http.StatusOK, text)
				}
				b.stop(t)
				expect(t, b.Node, "/metrics", http.StatusOK, `msgpath_filter_pushes_total{outcome="pushed"} 10`+"\n")
				if s := b.Filter().Stats(); s.Removed[filter.RemoveStopped] != 1 {
					t.Errorf("%+v", s)
				}
				if a.Filter() != nil {
					t.Error("A was asked for no filter and has one")
				}
			})
		})
	}
}

// Waku's hash does not cover field boundaries, so messages that differ only in those collide. A light client gets each
// of them exactly once.
func TestFilterPushesCollidingMessages(t *testing.T) {
	type fields struct{ Topic, Payload, ContentTopic, Meta string }
	colliding := []fields{
		{"/t", "ab", "/x/y", "z"},
		{"/t", "ab", "/x/yz", ""},
		{"/t", "ab/x", "/y", "z"},
		{"/ta", "b", "/x/y", "z"},

		{"/t", "", "/r", "/r"}, // a second collision, within one content topic
		{"/t", "/r", "/r", ""},
	}
	last := fields{"/t", "last", "/r", ""}
	for name, archive := range map[string]string{"no archive": "", "archive": "memory"} {
		t.Run(name, func(t *testing.T) {
			o := options("/t", "/ta")
			o.Relay.Hash = message.WakuSHA256
			o.Relay.Path = relay.PathZerocopy
			o.Archive = archive
			o.Filter = new(filter.Options)
			n := run(t, o)
			pushed := make(chan *message.Envelope, 100)
			light := newLightWith(t, n, filter.ClientOptions{
				Format: message.Format{Hash: message.WakuSHA256},
				Handle: func(_ peer.ID, env *message.Envelope) { pushed <- env },
			})
			ctx := p2ptest.Deadline(t)
			for _, f := range colliding {
				if err := light.Subscribe(ctx, n.ID(), f.Topic, f.ContentTopic); err != nil {
					t.Fatal(err)
				}
			}
			for _, f := range slices.Concat(colliding, colliding, []fields{last}) {
				data, err := proto.Marshal(&pb.WakuMessage{Payload: []byte(f.Payload), ContentTopic: f.ContentTopic, Meta: []byte(f.Meta), Timestamp: proto.Int64(1)})
				if err == nil {
					err = n.Relay().Inject(ctx, &pubsub.Message{Message: &pubsubpb.Message{Data: data, Topic: &f.Topic}})
				}
				if err != nil {
					t.Fatal(err)
				}
			}

			var got []fields
			hashes := make(map[message.Hash]bool)
			for !slices.Contains(got, last) {
				select {
				case env := <-pushed:
					m, _ := env.Message(siteTest) // the client has decoded it
					got = append(got, fields{env.Topic(), string(m.GetPayload()), m.GetContentTopic(), string(m.GetMeta())})
					hashes[message.WakuSHA256.Sum(env.Topic(), m)] = true
				case <-ctx.Done():
					t.Fatalf("only %v were pushed", got)
				}
			}
			if diff := cmp.Diff(slices.Concat(colliding, []fields{last}), got); diff != "" {
				t.Errorf("pushed (-want +got):\n%s", diff)
			}
			if len(hashes) != 3 {
				t.Errorf("%d hashes, want two that collide and that of the last message", len(hashes))
			}
		})
	}
}

func TestFilterOptionsAreChecked(t *testing.T) {
	_, err := New(Options{Filter: &filter.Options{Queue: -1}})
	if err == nil || !strings.Contains(err.Error(), "filter: options: Queue -1 is negative") {
		t.Errorf("got %v", err)
	}
}
