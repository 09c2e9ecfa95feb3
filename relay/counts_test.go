package relay

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/test/locktest"
	"github.com/msgpath/msgpath/verdict"
)

// A batch sums up n messages. The other fields are the bytes processed if each message is encoded (or decoded), hashed,
// given a gossip id, and copied once. idHashed includes the payloads: see withSharedDigest.
type batch struct{ n, encoded, hashed, idHashed, copied uint64 }

func (b *batch) add(m *pb.WakuMessage, topic string) {
	size, payload := uint64(proto.Size(m)), uint64(len(m.Payload))
	b.n++
	b.encoded += size
	b.hashed += payload + uint64(len(m.Meta))
	b.idHashed += size + uint64(len(topic))
	b.copied += payload
}

// withSharedDigest subtracts the payloads from b.idHashed if the node charges them to the message hash instead.
func (b batch) withSharedDigest(t *testing.T, path Path, a message.Algorithm, node string) batch {
	t.Helper()
	if a == message.Blake3 && sharesDigest(t, path, node) {
		b.idHashed -= b.copied
	}
	return b
}

// sharesDigest reports whether a node hashes each payload only once, for both the gossip id and the message hash. The
// id's count then excludes the payload. node is "A" (publisher) or "B" (receiver) of msgpath.lock's macro scenario.
func sharesDigest(t *testing.T, path Path, node string) bool {
	t.Helper()
	series := verdict.Series{Scenario: "macro", Path: path.String()}
	wholeMessage := locktest.Count(t, verdict.Series{Scenario: "macro", Path: "raw"}, node, event.IDHash.BytesMetric())
	return locktest.Count(t, series, node, event.IDHash.BytesMetric()) < wholeMessage/2
}

// expect returns the counts that b should cause at this package's call sites. It multiplies b by the counts per message
// in msgpath.lock.
func (b batch) expect(t *testing.T, scenario string, path Path, node string) map[string]counters.Counts {
	t.Helper()
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]counters.Counts)
	for _, f := range lock.Facts {
		if f.Scenario != scenario || f.Path != path.String() || f.Node != node || !strings.HasPrefix(f.Site, "relay.") {
			continue
		}
		c, times := all[f.Site], uint64(f.Count)
		switch f.Event {
		case "decode":
			c.Decodes, c.DecodedBytes = times*b.n, times*b.encoded
		case "hash":
			c.Hashes, c.HashedBytes = times*b.n, times*b.hashed
		case "id_hash":
			c.IDHashes, c.IDHashedBytes = times*b.n, times*b.idHashed
		case "encode":
			c.Encodes, c.EncodedBytes = times*b.n, times*b.encoded
		case "copy":
			c.Copies, c.CopiedBytes = times*b.n, times*b.copied
		default:
			t.Fatalf("msgpath.lock has the event %q", f.Event)
		}
		all[f.Site] = c
	}
	return all
}

func bySite(sites []counters.SiteCounts) map[string]counters.Counts {
	all := make(map[string]counters.Counts)
	for _, s := range sites {
		all[s.Site] = s.Counts
	}
	return all
}

// TestCountsPerSite publishes on A and compares the counts of A and B with msgpath.lock, on
// every path, at every log level and with both hashes.
func TestCountsPerSite(t *testing.T) {
	for _, path := range paths {
		for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
			t.Run(fmt.Sprintf("%v/%v", path, level), func(t *testing.T) {
				p2ptest.Simulate(t, func(t *testing.T) { testCounts(t, path, message.Blake3, level) })
			})
		}
		t.Run(fmt.Sprintf("%v/%v", path, message.WakuSHA256), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) { testCounts(t, path, message.WakuSHA256, slog.LevelInfo) })
		})
	}
}

func testCounts(t *testing.T, path Path, hash message.Algorithm, level slog.Level) {
	logger := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: level}))
	countsA, countsB := counters.New(), counters.New()
	app := func(context.Context, *message.Envelope) error { return nil }
	optsA := Options{Counts: countsA, Path: path, Hash: hash, Logger: logger, RouterLogger: logger, Stages: []Stage{app}}
	optsB, store := withMemStore(Options{Counts: countsB, Path: path, Hash: hash, Logger: logger, RouterLogger: logger, Stages: []Stage{askHash, app}})
	a, b := start(t, optsA), start(t, optsB)
	store.relay = b.Relay
	p2ptest.Connect(t, a.host, b.host)
	a.waitMesh(topicA, 1)
	b.waitMesh(topicA, 1)

	var sent batch
	var hashes []message.Hash
	for i := range 12 {
		m := sample(i, []int{10, 2_000, 50_000}[i%3])
		m.Meta = []byte("meta")
		sent.add(m, topicA)
		hashes = append(hashes, a.publish(topicA, m))
		b.deliveries.wait(t, "deliveries to B", i+1)
	}
	a.deliveries.wait(t, "deliveries to A", len(hashes))
	a.seen[Sent].wait(t, "copies sent", len(hashes))
	if diff := cmp.Diff(hashes, b.delivered()); diff != "" {
		t.Errorf("hashes published and delivered differ: %s", diff)
	}
	if n := a.seen[Validated].load(); n != 0 {
		t.Errorf("the publisher's own messages fired on_validated %d times", n)
	}
	if !counters.Enabled {
		checkUncounted(t, countsA, countsB)
		return
	}
	checkCounts(t, "A", countsA, sent.withSharedDigest(t, path, hash, "A").expect(t, "macro", path, "A"))
	checkCounts(t, "B", countsB, sent.withSharedDigest(t, path, hash, "B").expect(t, "macro", path, "B"))
}

func checkUncounted(t *testing.T, sets ...counters.Set) {
	t.Helper()
	for _, s := range sets {
		if got := counters.Load(s); got != nil {
			t.Errorf("a build without counters has counts: %v", got)
		}
	}
}

// checkCounts compares the counts at the sites of this package.
func checkCounts(t *testing.T, node string, s counters.Set, want map[string]counters.Counts) {
	t.Helper()
	got := bySite(counters.Load(s))
	maps.DeleteFunc(got, func(site string, _ counters.Counts) bool { return !strings.HasPrefix(site, "relay.") })
	if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 {
		t.Errorf("%s: counts differ; if that is intended, run make lock (-msgpath.lock +got):\n%s", node, diff)
	}
}

// checkAtMost fails if site has counted nothing, or more than limit. It is for cases that msgpath.lock does not cover.
// Lower counts pass, so that an optimisation does not break the test.
func checkAtMost(t *testing.T, s counters.Set, site counters.Site, limit counters.Counts) {
	t.Helper()
	if !counters.Enabled {
		return
	}
	name := locktest.SiteName(site)
	got := bySite(counters.Load(s))[name]
	if got == (counters.Counts{}) {
		t.Errorf("%s counted nothing", name)
	}
	for field, count := range reflect.ValueOf(got).Fields() {
		most := reflect.ValueOf(limit).FieldByIndex(field.Index).Uint()
		if count.Uint() > most {
			t.Errorf("%s: %s rose from %d to %d; if that is intended, raise the limit in this test", name, field.Name, most, count.Uint())
		}
	}
}

func TestInjectCounts(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			counts := counters.New()
			opts, store := withMemStore(Options{Counts: counts, Path: path, Stages: []Stage{askHash}})
			n := start(t, opts)
			store.relay = n.Relay
			var sent batch
			for i := range 10 {
				m := sample(i, 5_000)
				sent.add(m, topicA)
				if err := n.Inject(t.Context(), gossipMessage(topicA, encode(t, m))); err != nil {
					t.Fatal(err)
				}
			}
			if got := n.stats(topicA); got.Delivered != 10 || got.Received != 10 || n.deliveries.load() != 10 {
				t.Errorf("10 injected: %+v", got)
			}
			if n.seen[Received].load()+n.seen[Validated].load()+n.seen[Sent].load() != 0 {
				t.Error("observers saw an injected message")
			}
			if !counters.Enabled {
				checkUncounted(t, counts)
				return
			}
			checkCounts(t, "node", counts, sent.expect(t, "micro", path, "node"))
		})
	}
}

// gossipMessage wraps data as gossipsub does for a received message.
func gossipMessage(topic string, data []byte) *pubsub.Message {
	return &pubsub.Message{Message: &pubsubpb.Message{Topic: new(topic), Data: data}}
}

// Observers get the same events on every path. Only PathBaseline sets Observation.Message, and also Observation.Hash
// for Validated and Sent.
func TestObservations(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				type observed struct {
					Event         Event
					Size          int
					Message, Hash bool
				}
				seen := make(chan observed, 16)
				observe := func(o Observation) {
					seen <- observed{o.Event, o.Size, o.Message != nil, o.Hash != message.Hash{}}
				}
				a, b := pair(t, Options{Path: path, Observers: []Observer{observe}}, Options{Path: path, Observers: []Observer{observe}})
				m := sample(0, 100)
				a.publish(topicA, m)
				b.deliveries.wait(t, "deliveries", 1)
				a.seen[Sent].wait(t, "copies sent", 1)
				size, decoded := proto.Size(m), path == PathBaseline
				want := map[Event]observed{
					Received:  {Received, size, decoded, false},
					Validated: {Validated, size, decoded, decoded},
					Sent:      {Sent, size, decoded, decoded},
				}
				for range want {
					got := <-seen
					if got != want[got.Event] {
						t.Errorf("observed %+v, want %+v", got, want[got.Event])
					}
				}
			})
		})
	}
}
