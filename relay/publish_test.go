package relay

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// PublishBytes sends its bytes unchanged, even if their fields are in an order that this module's encoder never writes.
// At sitePublish, each call decodes and hashes them at most once.
func TestPublishBytes(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				counts := counters.New()
				var got []byte
				a, b := pair(t, Options{Path: path, Counts: counts}, Options{Path: path, Stages: []Stage{
					func(_ context.Context, env *message.Envelope) error { got = env.Bytes(); return nil },
				}})
				m := sample(0, 500)
				data := append(encode(t, &pb.WakuMessage{ContentTopic: m.ContentTopic, Timestamp: m.Timestamp}), encode(t, &pb.WakuMessage{Payload: m.Payload})...)
				h, err := a.PublishBytes(p2ptest.Deadline(t), topicA, data)
				if err != nil || h != message.Blake3.Sum(topicA, m) {
					t.Errorf("hash %v, error %v", h, err)
				}
				b.deliveries.wait(t, "deliveries", 1)
				a.deliveries.wait(t, "own deliveries", 1)
				if !bytes.Equal(got, data) {
					t.Error("other bytes arrived than were published")
				}
				if _, err := a.PublishBytes(p2ptest.Deadline(t), topicA, data); !errors.Is(err, ErrDuplicate) {
					t.Errorf("published twice: %v", err)
				}
				a.closeAndCheck()
				want := counters.Counts{Decodes: 2, DecodedBytes: 2 * uint64(len(data)), Hashes: 2, HashedBytes: 2 * 500}
				if path == PathZerocopy {
					want.Hashes, want.HashedBytes = 1, 500
				} else {
					want.Copies, want.CopiedBytes = 2, 2*500
				}
				checkAtMost(t, counts, sitePublish, want)
			})
		})
	}
}

// PublishBytes refuses a message with the same errors and statistics as Publish.
func TestPublishBytesRefused(t *testing.T) {
	n, alone := start(t, Options{AllowNoPeers: true}), start(t, Options{})
	large := encode(t, sampleOfSize(t, message.DefaultMaxSize+1))
	for name, c := range map[string]struct {
		n     *node
		topic string
		data  []byte
		want  error
	}{
		"nobody there": {alone, topicA, encode(t, sample(0, 8)), ErrNoPeers},
		"not joined":   {n, topicB, encode(t, sample(0, 8)), ErrNotJoined},
		"too large":    {n, topicA, large, message.ErrTooLarge},
		"nothing":      {n, topicA, nil, message.ErrNoContentTopic},
	} {
		if h, err := c.n.PublishBytes(t.Context(), c.topic, c.data); !errors.Is(err, c.want) || h != (message.Hash{}) {
			t.Errorf("%s: %v, %v", name, h, err)
		}
	}
	if s := n.stats(topicA); s.PublishRefused != 2 || s.Published != 0 || alone.stats(topicA).PublishNoPeers != 1 {
		t.Errorf("want 2 refused and 1 without peers: %+v, %+v", s, alone.stats(topicA))
	}
}

// A message from PublishBytes may be old, so it goes to Options.Restore instead of Options.Store.
func TestPublishBytesCallsRestore(t *testing.T) {
	for _, path := range paths {
		var stored, restored atomic.Int64
		var r *Relay
		count := func(n *atomic.Int64) Stage {
			return func(ctx context.Context, env *message.Envelope) error { n.Add(1); r.Stored(ctx, env, nil); return nil }
		}
		n := start(t, Options{Path: path, AllowNoPeers: true, Store: count(&stored), Restore: count(&restored)})
		r = n.Relay
		n.publish(topicA, sample(0, 8))
		n.deliveries.wait(t, "deliveries", 1)
		if restored.Load() != 0 {
			t.Errorf("%v: a message from Publish went to Restore", path)
		}
		if _, err := n.PublishBytes(t.Context(), topicA, encode(t, sample(1, 8))); err != nil {
			t.Fatal(err)
		}
		n.deliveries.wait(t, "deliveries", 2)
		if stored.Load() != 1 || restored.Load() != 1 {
			t.Errorf("%v: %d stored and %d restored, want 1 each", path, stored.Load(), restored.Load())
		}
	}
}
