package relay

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/zeebo/blake3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/test/locktest"
)

// secondDigest computes the second half of a gossip id from its documented layout, independently of GossipID.
func secondDigest(topic string, before, after []byte) []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(len(topic)))
	b = append(b, topic...)
	b = binary.LittleEndian.AppendUint64(b, uint64(len(before)))
	out := make([]byte, 32)
	blake3.DeriveKey("msgpath 2026-11-30 gossip id v2", slices.Concat(b, before, after), out)
	return out
}

func TestGossipID(t *testing.T) {
	m := sample(0, 100)
	m.Meta = []byte("meta")
	data := encode(t, m)
	at := bytes.Index(data, m.Payload)
	digest := message.DigestPayload(m.Payload)
	want := append(digest[:], secondDigest(topicA, data[:at], data[at+len(m.Payload):])...)
	id := GossipID(topicA, data)
	if id != string(want) {
		t.Errorf("id %x, want %x", id, want)
	}
	if got, ok := payloadDigest(id); !ok || got != digest {
		t.Errorf("digest in the id: %x, %t; want %x", got, ok, digest)
	}
	malformed := data[:at]
	if id := GossipID(topicA, malformed); id != string(secondDigest(topicA, malformed, nil)) {
		t.Errorf("id of bytes that are no message: %x", id)
	} else if _, ok := payloadDigest(id); ok {
		t.Error("an id of bytes that are no message has a payload's digest")
	}
}

// The id depends on the topic, on every byte of the data, and on where the topic ends and the data begins.
func TestGossipIDCoverage(t *testing.T) {
	data := encode(t, sample(0, 100))
	ids := map[string]bool{GossipID(topicA, data): true}
	for i := range data {
		changed := bytes.Clone(data)
		changed[i] ^= 1
		ids[GossipID(topicA, changed)] = true
	}
	others := []struct {
		topic, data string
	}{{topicB, string(data)}, {topicA, string(data[:99])}, {"ab", "c"}, {"a", "bc"}, {"", "abc"}, {"abc", ""}}
	for _, o := range others {
		ids[GossipID(o.topic, []byte(o.data))] = true
	}
	if want := 1 + len(data) + len(others); len(ids) != want {
		t.Errorf("%d ids of %d inputs", len(ids), want)
	}
	if !ids[GossipID(topicA, bytes.Clone(data))] {
		t.Error("the same input gives another id")
	}
}

// forged returns m's encoding and variants of it. Their bytes all differ, but they have the same message hash.
func forged(t testing.TB, m *pb.WakuMessage) map[string][]byte {
	t.Helper()
	data := encode(t, m)
	proof := proto.CloneOf(m)
	proof.RateLimitProof = []byte("forged")
	_, _, payloadEnd := protowire.ConsumeField(data)
	payloadTwice := slices.Concat(data, data[:payloadEnd])
	long := bytes.Clone(data[payloadEnd:])
	long[1] |= 0x80 // pad the content topic's length to a two-byte varint
	return map[string][]byte{
		"genuine":         data,
		"proof":           encode(t, proof),
		"unknown field":   append(bytes.Clone(data), 0xaa, 6, 1, 0),
		"another unknown": append(bytes.Clone(data), 0xaa, 6, 1, 1),
		"other order":     slices.Concat(data[payloadEnd:], data[:payloadEnd]),
		"payload twice":   payloadTwice,
		"and again":       slices.Concat(payloadTwice, data[:payloadEnd]),
		"payload, topics": slices.Concat(data[:payloadEnd], data[payloadEnd:], data[payloadEnd:]),
		"long length":     slices.Concat(data[:payloadEnd], long[:2], []byte{0}, long[2:]),
		"group":           append(bytes.Clone(data), 0x2b, 0x2c),
		"version 0":       append(bytes.Clone(data), 0x18, 0),
	}
}

// A forged copy that arrives first does not suppress the genuine one. All copies are delivered, with the same hash.
func TestForgedCopies(t *testing.T) {
	for _, hash := range []message.Algorithm{message.Blake3, message.WakuSHA256} {
		t.Run(hash.String(), func(t *testing.T) {
			copies := forged(t, sample(0, 3_000))
			ids := make(map[string]bool)
			n := start(t, Options{Path: PathZerocopy, Hash: hash})
			w := dial(t, n)
			for _, data := range copies {
				ids[GossipID(topicA, data)] = true
				w.send(topicA, data)
			}
			if len(ids) != len(copies) {
				t.Errorf("%d ids of %d copies", len(ids), len(copies))
			}
			n.deliveries.wait(t, "deliveries", len(copies))
			want := hash.Sum(topicA, sample(0, 3_000))
			for _, h := range n.delivered() {
				if h != want {
					t.Errorf("a copy has hash %v, want %v", h, want)
				}
			}
		})
	}
}

// Two inputs have the same id if, and only if, they are equal.
func FuzzGossipID(f *testing.F) {
	copies := forged(f, sample(0, 8))
	for _, a := range copies {
		for _, b := range copies {
			f.Add(topicA, a, topicA, b)
		}
	}
	f.Add("ab", []byte("c"), "a", []byte("bc"))
	f.Fuzz(func(t *testing.T, topic1 string, data1 []byte, topic2 string, data2 []byte) {
		equal := topic1 == topic2 && bytes.Equal(data1, data2)
		if sameID := GossipID(topic1, data1) == GossipID(topic2, data2); sameID != equal {
			t.Errorf("equal: %t, one id: %t", equal, sameID)
		}
	})
}

// Different inputs have different ids, and a message's id contains its payload's digest. The inputs are built from a
// few pieces, so that they often differ only in the payload's position or in the fields around it.
func TestGossipIDProperty(t *testing.T) {
	pieces := rapid.SampledFrom([]string{
		"\x0a\x01x", "\x0a\x02xx", "\x0a\x00", "\x0a\x03\x0a\x01x", "\x0a\x81\x00x", "x", "\x12\x01x", "\x5a\x01x", "\xaa\x06\x01x", "\x18\x00",
	})
	draw := func(t *rapid.T) (topic string, data []byte) {
		topic = rapid.SampledFrom([]string{"", "x", "\x0a\x01x"}).Draw(t, "topic")
		for _, p := range rapid.SliceOfN(pieces, 0, 4).Draw(t, "data") {
			data = append(data, p...)
		}
		return topic, data
	}
	seen := make(map[string][2]string)
	rapid.Check(t, func(t *rapid.T) {
		topic, data := draw(t)
		input := [2]string{topic, string(data)}
		id := GossipID(topic, data)
		if other, ok := seen[id]; ok && other != input {
			t.Fatalf("%q and %q have one id", other, input)
		}
		seen[id] = input
		digest, ok := payloadDigest(id)
		if m, err := message.Aliasing.Decode(data); err == nil && (!ok || digest != message.DigestPayload(m.GetPayload())) {
			t.Fatalf("%x: the id has digest %x, %t; payload %x", data, digest, ok, m.GetPayload())
		}
	})
}

func TestGossipIDAllocations(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool forget")
	}
	data := encode(t, sample(0, 50_000))
	if got := testing.AllocsPerRun(100, func() { GossipID(topicA, data) }); got > 1 {
		t.Errorf("%v allocations, want that of the id", got)
	}
}

// The gossip id is computed at most once per received copy, and on PathZerocopy only for the first copy. If the id and
// the message hash share the payload's digest, the first copy's payload does not count in IDHashedBytes.
func TestDuplicateCost(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			counts := counters.New()
			n := start(t, Options{Counts: counts, Path: path, Stages: []Stage{askHash}})
			w := dial(t, n)
			m := sample(0, 5_000)
			data := encode(t, m)
			const copies = 4
			for range copies {
				w.send(topicA, data)
			}
			n.seen[Received].wait(t, "copies", copies)
			n.deliveries.wait(t, "deliveries", 1)
			n.awaitValidation(t, topicA)
			n.closeAndCheck()
			if s := n.stats(topicA); s.Duplicates != copies-1 || s.Delivered != 1 {
				t.Errorf("%d copies: %+v", copies, s)
			}
			want := counters.Counts{IDHashes: copies, IDHashedBytes: uint64(copies * (len(topicA) + len(data)))}
			if path == PathZerocopy {
				want = counters.Counts{IDHashes: 1, IDHashedBytes: uint64(len(topicA) + len(data))}
			}
			if sharesDigest(t, path, "B") {
				want.IDHashedBytes -= uint64(len(m.Payload))
			}
			checkAtMost(t, counts, siteGossipID, want)
		})
	}
}

// An invalid message gets no message hash, so its gossip id is charged for all of its bytes.
func TestGossipIDCostOfInvalidMessage(t *testing.T) {
	counts := counters.New()
	n := start(t, Options{Counts: counts, Path: PathZerocopy})
	bad := [][]byte{encode(t, &pb.WakuMessage{Payload: []byte("no content topic")}), encode(t, sampleOfSize(t, message.DefaultMaxSize+1)), []byte("\x0a\xff")}
	dial(t, n).send(topicA, bad...)
	n.seen[Received].wait(t, "copies", len(bad))
	n.awaitValidation(t, topicA)
	n.closeAndCheck()
	want := counters.Counts{IDHashes: uint64(len(bad))}
	for _, data := range bad {
		want.IDHashedBytes += uint64(len(topicA) + len(data))
	}
	got := bySite(counters.Load(counts))
	if n := counters.Total(counters.Load(counts)).Hashes; n != 0 {
		t.Errorf("%d message hashes", n)
	}
	if counters.Enabled && got[locktest.SiteName(siteGossipID)] != want {
		t.Errorf("ids cost %+v, want %+v", got[locktest.SiteName(siteGossipID)], want)
	}
}

// Publisher, receiver and store compute the same hash, on every path, with each algorithm, and whichever fields are
// set.
func TestPublisherReceiverAndStoreAgreeOnHash(t *testing.T) {
	for _, hash := range []message.Algorithm{message.Blake3, message.WakuSHA256} {
		for _, path := range paths {
			t.Run(hash.String()+"/"+path.String(), func(t *testing.T) {
				p2ptest.Simulate(t, func(t *testing.T) { testOneHash(t, path, hash) })
			})
		}
	}
}

func testOneHash(t *testing.T, path Path, hash message.Algorithm) {
	opts, store := withMemStore(Options{Path: path, Hash: hash, Stages: []Stage{askHash}})
	a, b := start(t, Options{Path: path, Hash: hash}), start(t, opts)
	store.relay = b.Relay
	p2ptest.Connect(t, a.host, b.host)
	a.waitMesh(topicA, 1)
	full := sample(1, 10_000)
	full.Meta, full.RateLimitProof, full.Ephemeral, full.Version = []byte{}, []byte("proof"), new(false), proto.Uint32(0)
	full.ProtoReflect().SetUnknown([]byte{0xaa, 6, 1, 0})
	minimal := &pb.WakuMessage{ContentTopic: contentTopic, Timestamp: proto.Int64(1)}
	for i, m := range []*pb.WakuMessage{full, minimal, sample(2, 150_000)} {
		want := hash.Sum(topicA, m)
		if got := a.publish(topicA, m); got != want {
			t.Errorf("message %d: published with hash %v, want %v", i, got, want)
		}
		b.deliveries.wait(t, "deliveries", i+1)
		a.deliveries.wait(t, "own deliveries", i+1)
		if b.delivered()[i] != want || a.delivered()[i] != want {
			t.Errorf("message %d: delivered with another hash", i)
		}
		b.expectStored(t, store, want)
	}
}

func (n *node) expectStored(t *testing.T, store *memStore, want message.Hash) {
	t.Helper()
	store.mu.Lock()
	defer store.mu.Unlock()
	if store.stored[want] == nil {
		t.Errorf("not stored by hash %v", want)
	}
}

// Publishing a duplicate costs at most one more encode, gossip id and hash. On PathZerocopy it costs only the encode:
// the id is cached, and the hash is computed in the validator, which a duplicate does not reach.
func TestPublishTwice(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			counts := counters.New()
			n := start(t, Options{Counts: counts, Path: path, AllowNoPeers: true})
			n.publish(topicA, sample(0, 500))
			n.deliveries.wait(t, "deliveries", 1)
			if h, err := n.Publish(t.Context(), topicA, sample(0, 500)); !errors.Is(err, ErrDuplicate) || h != (message.Hash{}) {
				t.Errorf("published twice: %v, %v", h, err)
			}
			n.closeAndCheck()
			size := uint64(proto.Size(sample(0, 500)))
			publishing := counters.Counts{Encodes: 2, EncodedBytes: 2 * size, Hashes: 2, HashedBytes: 2 * 500}
			ids := counters.Counts{IDHashes: 2, IDHashedBytes: 2 * (size + uint64(len(topicA)))}
			if path == PathZerocopy {
				publishing.Hashes, publishing.HashedBytes = 1, 500
				ids = counters.Counts{IDHashes: 1, IDHashedBytes: size + uint64(len(topicA))}
			}
			if sharesDigest(t, path, "A") {
				ids.IDHashedBytes -= 500
			}
			checkAtMost(t, counts, sitePublish, publishing)
			checkAtMost(t, counts, siteGossipID, ids)
		})
	}
}

// On PathZerocopy, the hash of a published message is not counted at a stage's call site, even if the stage asks for
// it before Publish has returned.
func TestPublishedHashIsNotChargedToAStage(t *testing.T) {
	counts := counters.New()
	n := start(t, Options{Counts: counts, Path: PathZerocopy, AllowNoPeers: true, Stages: []Stage{askHash}})
	var sent batch
	for i := range 500 {
		m := sample(i, 200)
		sent.add(m, topicA)
		if h := n.publish(topicA, m); h != message.Blake3.Sum(topicA, m) {
			t.Fatalf("message %d: hash %v", i, h)
		}
	}
	n.deliveries.wait(t, "deliveries", 500)
	if counters.Enabled {
		if paid := bySite(counters.Load(counts))["relaytest.storesync"]; paid != (counters.Counts{}) {
			t.Errorf("a stage was charged: %+v", paid)
		}
		checkCounts(t, "node", counts, sent.withSharedDigest(t, PathZerocopy, message.Blake3, "A").expect(t, "macro", PathZerocopy, "A"))
	}
}

// Inject must not take the payload's digest from m.ID, which the caller may have computed in any way.
func TestInjectDoesNotTrustTheGivenID(t *testing.T) {
	n := start(t, Options{Path: PathZerocopy})
	m := gossipMessage(topicA, encode(t, sample(0, 100)))
	m.ID = GossipID(topicA, encode(t, sample(1, 100)))
	if err := n.Inject(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if want := message.Blake3.Sum(topicA, sample(0, 100)); n.delivered()[0] != want {
		t.Errorf("hash %v, want %v", n.delivered()[0], want)
	}
}
