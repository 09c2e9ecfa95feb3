package node

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// A stationKind is what runs on a host of these tests.
type stationKind int

const (
	bareGossip  stationKind = iota // go-libp2p-pubsub with relay.GossipOptions: a queue of 1,024 to each peer
	bareDefault                    // the same with the library's default queue of 32
	relaying                       // a node without an archive
	archiving                      // a node with an archive, and relaynode's window of 20 s
)

// A station is a node or bare gossipsub. It records the delay of each message that its application gets.
type station struct {
	t       *testing.T
	host    host.Host
	node    *running // nil for bare gossipsub
	publish func(*pb.WakuMessage) error

	mu      sync.Mutex
	delays  map[uint64]time.Duration // delay of the first delivery, by message id
	repeats int
}

func (s *station) record(m *pb.WakuMessage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := binary.BigEndian.Uint64(m.GetPayload())
	if _, again := s.delays[id]; again {
		s.repeats++
		return
	}
	s.delays[id] = time.Since(time.Unix(0, m.GetTimestamp()))
}

func newStation(t *testing.T, kind stationKind, change ...func(*Options)) *station {
	t.Helper()
	s := &station{t: t, delays: make(map[uint64]time.Duration)}
	o := Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Relay: relay.Options{Path: relay.PathZerocopy, Topics: []string{shard0}}}
	for _, f := range change {
		f(&o)
	}
	switch kind {
	case bareDefault:
		o.Relay.OutboundQueue = 32
		fallthrough
	case bareGossip:
		s.startBare(o)
		return s
	case archiving:
		o.Archive = "memory"
		o.ArchiveWindow = 20 * time.Second
		o.Retention = archive.Retention{Bytes: 200 << 20}
	}
	o.Relay.Stages = []relay.Stage{func(_ context.Context, env *message.Envelope) error {
		m, err := env.Message(counters.Site{})
		s.record(m)
		return err
	}}
	s.node = run(t, o)
	s.host = s.node.Host()
	s.publish = func(m *pb.WakuMessage) error {
		_, err := s.node.Relay().Publish(t.Context(), shard0, m)
		return err
	}
	return s
}

func (s *station) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *station) startBare(o Options) {
	h, err := libp2p.New(append(HostOptions(o), p2ptest.Transport(s.t))...)
	s.must(err)
	s.t.Cleanup(func() { _ = h.Close() })
	ctx := s.t.Context()
	gossip, err := pubsub.NewGossipSub(ctx, h, relay.GossipOptions(counters.Set{}, o.Relay)...)
	s.must(err)
	topic, err := gossip.Join(shard0)
	s.must(err)
	sub, err := topic.Subscribe(pubsub.WithBufferSize(4096))
	s.must(err)
	go func() {
		for got, err := sub.Next(ctx); err == nil; got, err = sub.Next(ctx) {
			if m, err := message.Aliasing.Decode(got.GetData()); err == nil {
				s.record(m)
			}
		}
	}()
	s.host, s.publish = h, func(m *pb.WakuMessage) error {
		data, err := proto.Marshal(m)
		if err != nil {
			return err
		}
		return topic.Publish(ctx, data)
	}
}

func (s *station) dial(others ...*station) {
	s.t.Helper()
	for _, other := range others {
		p2ptest.Connect(s.t, s.host, other.host)
	}
}

// dialOver dials over one line with a delay of 50 ms each way, whose bandwidth all these connections share.
func (s *station) dialOver(mbit float64, others ...*station) {
	s.t.Helper()
	var ids []peer.ID
	for _, other := range others {
		ids = append(ids, other.host.ID())
	}
	p2ptest.NetworkOf(s.t).ShareLink(s.host.ID(), p2ptest.Link{Delay: 50 * time.Millisecond, BitsPerSecond: int(mbit * 1e6)}, ids...)
	s.dial(others...)
}

var lastMessageID atomic.Uint64

// publishFor waits for the meshes to form, and then has each source publish perSecond messages a second for span. Each
// message is stamped when Publish is called. It returns the ids of the messages that Publish accepted.
func publishFor(perSecond, size int, span time.Duration, sources ...*station) (accepted []uint64) {
	time.Sleep(4 * time.Second)
	var mu sync.Mutex
	var all sync.WaitGroup
	began := time.Now()
	for _, s := range sources {
		all.Go(func() {
			for due := began; due.Sub(began) < span && time.Since(began) < span+time.Second; due = due.Add(time.Second / time.Duration(perSecond)) {
				time.Sleep(time.Until(due))
				id, payload := lastMessageID.Add(1), make([]byte, size)
				binary.BigEndian.PutUint64(payload, id)
				if s.publish(&pb.WakuMessage{Payload: payload, ContentTopic: "/far/1/x/proto", Timestamp: new(time.Now().UnixNano())}) == nil {
					mu.Lock()
					accepted = append(accepted, id)
					mu.Unlock()
				}
			}
		})
	}
	all.Wait()
	return accepted
}

// expectShare waits a minute, and then checks that the given percentage of ids or more has arrived, none twice and
// none with a delay above maxDelay.
func (s *station) expectShare(ids []uint64, percent int, maxDelay time.Duration) {
	s.t.Helper()
	time.Sleep(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	got, latest := 0, time.Duration(0)
	for _, id := range ids {
		if delay, ok := s.delays[id]; ok {
			got, latest = got+1, max(latest, delay)
		}
	}
	s.t.Logf("%d of %d messages, the latest after %v; %d delivered again", got, len(ids), latest, s.repeats)
	if len(ids) == 0 || 100*got < percent*len(ids) || latest > maxDelay || s.repeats > 0 {
		s.t.Errorf("want at least %d %% within %v, each once", percent, maxDelay)
	}
}

// withControl runs a slow test with nodes, and with bare gossipsub as its control. The control only shows that the
// test's thresholds can be met, so it is skipped without MSGPATH_LONG_TESTS.
func withControl(t *testing.T, control, nodes stationKind, test func(*testing.T, stationKind)) {
	testutil.Slow(t)
	t.Run("control", func(t *testing.T) {
		if os.Getenv("MSGPATH_LONG_TESTS") == "" {
			t.Skip("runs only bare gossipsub; set MSGPATH_LONG_TESTS")
		}
		p2ptest.Simulate(t, func(t *testing.T) { test(t, control) })
	})
	t.Run("node", func(t *testing.T) { p2ptest.Simulate(t, func(t *testing.T) { test(t, nodes) }) })
}

// A plain gossipsub publisher sends 32 Mbit/s to a hub. One leaf of the hub has a link of 20 Mbit/s.
// The other leaf must not suffer.
func TestSlowLeafBehindPlainPublisher(t *testing.T) {
	withControl(t, bareGossip, relaying, func(t *testing.T, kind stationKind) {
		publisher, hub, healthy, slow := newStation(t, bareGossip), newStation(t, kind), newStation(t, kind), newStation(t, kind)
		publisher.dial(hub)
		healthy.dial(hub)
		slow.dialOver(20, hub)
		healthy.expectShare(publishFor(400, 10_000, 20*time.Second, publisher), 99, time.Second)
	})
}

// Two publishers send 64 Mbit/s through two hubs in a row. A leaf with 40 Mbit/s must not slow down the other leaf.
func TestSlowLeafBehindTwoHubs(t *testing.T) {
	withControl(t, bareGossip, relaying, func(t *testing.T, kind stationKind) {
		p, q, first, second := newStation(t, kind), newStation(t, kind), newStation(t, kind), newStation(t, kind)
		healthy, slow := newStation(t, kind), newStation(t, kind)
		p.dial(first)
		q.dial(first)
		second.dial(first)
		healthy.dial(second)
		slow.dialOver(40, second)
		healthy.expectShare(publishFor(40, 100_000, 70*time.Second, p, q), 99, time.Second)
	})
}

// A node with 5 Mbit/s is in a mesh with four others. The traffic is 1.9 Mbit/s, so its link has room
// for every message, but not for four copies of each.
func TestMeshMemberOnSlowLink(t *testing.T) {
	withControl(t, bareDefault, archiving, func(t *testing.T, kind stationKind) {
		var others []*station
		for range 4 {
			s := newStation(t, kind)
			s.dial(others...)
			others = append(others, s)
		}
		slow := newStation(t, kind)
		slow.dialOver(5, others...)
		percent := 85
		if kind == bareDefault { // its short queues drop messages at random, now and then over a fifth
			percent = 70
		}
		slow.expectShare(publishFor(15, 16_000, 90*time.Second, others[0]), percent, 20*time.Second)
	})
}

// Over a slow link, Publish may block or refuse, but each message that it accepts is stored. That also holds with many
// callers, and in a second burst, for which the stream's window has grown.
func TestBurstOverSlowLink(t *testing.T) {
	for _, c := range []struct {
		mbit    float64
		callers int
	}{{5, 1}, {1, 50}} {
		t.Run(fmt.Sprint(c.mbit, " Mbit"), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				from, to := newStation(t, archiving), newStation(t, archiving)
				from.dialOver(c.mbit, to)
				for _, span := range []time.Duration{time.Minute, 20 * time.Second} {
					sent := publishFor(50/c.callers, 100_000, span, slices.Repeat([]*station{from}, c.callers)...)
					to.expectShare(sent, 100, 20*time.Second)
					if float64(len(sent)) < c.mbit*span.Seconds() {
						t.Errorf("%d messages do not fill four fifths of the link", len(sent))
					}
				}
			})
		})
	}
}

// Three nodes are all connected, one of them over 5 Mbit/s. After a burst of 90 MB, the late copies that the slow node
// forwards must not be delivered again.
func TestLateCopiesAreNotRedelivered(t *testing.T) {
	withControl(t, bareDefault, relaying, func(t *testing.T, kind stationKind) {
		a, b, slow := newStation(t, kind), newStation(t, kind), newStation(t, kind)
		a.dial(b)
		slow.dialOver(5, a, b)
		sent := publishFor(30, 100_000, 30*time.Second, a)
		time.Sleep(5 * time.Minute)
		b.expectShare(sent, 100, time.Second)
	})
}

func withWindow(window time.Duration) func(*Options) {
	return func(o *Options) { o.ArchiveWindow = window }
}

// A hub sends twice as much as a leaf's link carries, for a long time. The messages that reach the leaf are still
// within ArchiveWindow, short or long. The hub counts the others as dropped for that peer.
func TestOverloadedLinkStaysInTime(t *testing.T) {
	for _, window := range []time.Duration{20 * time.Second, 6 * time.Second} {
		t.Run(window.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				publisher, hub, slow := newStation(t, relaying), newStation(t, relaying, withWindow(window)), newStation(t, archiving, withWindow(window))
				publisher.dial(hub)
				slow.dialOver(1, hub)
				slow.expectShare(publishFor(5, 50_000, 6*window, publisher), 45, window)
				if past, _ := slow.node.clock.CountOutsideWindow(); past > 0 {
					t.Errorf("%d messages came too late", past)
				}
				lost := hub.node.Relay().Stats()[0].SendLost
				expect(t, hub.node.Node, "/metrics", http.StatusOK, fmt.Sprintf("msgpath_peer_dropped_total{peer=%q} %d\n", slow.host.ID(), lost))
			})
		})
	}
}

// Two links in a row get twice what they carry. The leaf behind both stores about what its own link carries.
func TestTwoOverloadedLinks(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		publisher, first, second, leaf := newStation(t, relaying), newStation(t, relaying), newStation(t, relaying), newStation(t, archiving)
		publisher.dial(first)
		second.dialOver(2, first)
		leaf.dialOver(1, second)
		leaf.expectShare(publishFor(10, 50_000, 90*time.Second, publisher), 22, 20*time.Second)
	})
}

// Bare gossipsub queues messages however old they get. A node behind it reports that its messages are late, and
// recovers when the traffic drops.
func TestLateNodeIsNotReady(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		log := make(p2ptest.Log, 10_000)
		publisher, slow := newStation(t, bareGossip), newStation(t, archiving, func(o *Options) { o.Logger = slog.New(log) })
		slow.dialOver(1, publisher)
		publishFor(20, 12_000, 70*time.Second, publisher)
		log.Await(t, "messages arrive too late for the archive")
		expect(t, slow.node.Node, "/readyz", http.StatusServiceUnavailable, "the node or its links are too slow")
		expect(t, slow.node.Node, "/metrics", http.StatusOK, "msgpath_messages_late 1\n")
		publishFor(1, 12_000, 2*time.Minute, publisher)
		expect(t, slow.node.Node, "/readyz", http.StatusOK, "ok")
		expect(t, slow.node.Node, "/metrics", http.StatusOK, "msgpath_messages_late 0\n")
	})
}
