package bench

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

var baseTime = time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)

func payloadDigest(messages []*pb.WakuMessage) string {
	h := sha256.New()
	for _, m := range messages {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(m.GetPayload())))
		_, _ = h.Write(size[:])
		_, _ = h.Write(m.GetPayload())
	}
	return hex.EncodeToString(h.Sum(nil))
}

// The generated workload must never change, or results from different versions of msgpath could not be compared.
func TestWorkloadGolden(t *testing.T) {
	w := generateAll(42, DefaultProfile(), 1000, baseTime, 0)
	const want = "5b9005c291a15ad8f00782865fef4bc75d3c3b9defa4f5b1ddc3384d16eea175"
	if got := payloadDigest(w); got != want {
		t.Errorf("digest of the workload of seed 42 is %s, want %s", got, want)
	}
	sum := 0
	for _, size := range sizesOf(w) {
		sum += size
	}
	if estimate := payloadBytes(DefaultProfile().payloadSizes(len(w))); sum != 65_000_000 || estimate != int64(sum) {
		t.Errorf("payloads have %d bytes, estimated %d, want 65000000", sum, estimate)
	}
}

func TestWorkloadDependsOnSeed(t *testing.T) {
	build := func(seed uint64) []*pb.WakuMessage {
		return generateAll(seed, DefaultProfile(), 40, baseTime, 0)
	}
	first, again, other := build(1), build(1), build(2)
	if payloadDigest(first) != payloadDigest(again) {
		t.Error("one seed gave two workloads")
	}
	if payloadDigest(first) == payloadDigest(other) {
		t.Error("two seeds gave one workload")
	}
	if slices.Equal(sizesOf(first), sizesOf(other)) {
		t.Error("two seeds gave one order of sizes")
	}
}

func sizesOf(messages []*pb.WakuMessage) (sizes []int) {
	for _, m := range messages {
		sizes = append(sizes, len(m.GetPayload()))
	}
	return sizes
}

func TestWorkloadMixIsExactAndShuffled(t *testing.T) {
	sizes := sizesOf(generateAll(42, DefaultProfile(), 100, baseTime, 0))
	if slices.IsSorted(sizes) {
		t.Error("sizes are in order")
	}
	slices.Sort(sizes)
	var want []int
	for i, count := range []int{25, 50, 25} {
		want = append(want, slices.Repeat([]int{DefaultProfile().Sizes[i]}, count)...)
	}
	if !slices.Equal(sizes, want) {
		t.Errorf("sizes are %v", sizes)
	}
}

func TestWorkloadMessages(t *testing.T) {
	const n, warmup = 60, 20
	p := Profile{Sizes: []int{8, 200}, Mix: []int{50, 50}}
	measured := generateAll(7, p, n, baseTime, 0)
	warm := generateAll(7, p, warmup, baseTime, n)
	payloads, stamps, hashes := map[string]bool{}, map[int64]bool{}, map[message.Hash]bool{}
	for i, m := range append(measured, warm...) {
		if index := binary.BigEndian.Uint64(m.GetPayload()); index != uint64(i) {
			t.Errorf("message %d: payload has index %d", i, index)
		}
		if got, want := m.GetTimestamp(), baseTime.UnixNano()+int64(i); got != want {
			t.Errorf("message %d: timestamp %d, want %d", i, got, want)
		}
		if m.GetContentTopic() != "/waku/2/default-content/proto" || m.GetVersion() != 2 || m.Meta != nil {
			t.Errorf("message %d: topic %q, version %d, meta %v", i, m.GetContentTopic(), m.GetVersion(), m.Meta)
		}
		payloads[string(m.GetPayload())] = true
		stamps[m.GetTimestamp()] = true
		hashes[message.Blake3.Sum(PubsubTopic, m)] = true
	}
	if len(payloads) != n+warmup || len(stamps) != n+warmup || len(hashes) != n+warmup {
		t.Errorf("%d payloads, %d timestamps, %d hashes differ, want %d", len(payloads), len(stamps), len(hashes), n+warmup)
	}
}

// A message's payload must not depend on how many messages were generated before it.
func TestWorkloadPayloadIgnoresNeighbours(t *testing.T) {
	p := Profile{Sizes: []int{100}, Mix: []int{100}}
	long := generateAll(3, p, 10, baseTime, 0)
	short := generateAll(3, p, 1, baseTime.Add(time.Hour), 9)
	if !bytes.Equal(long[9].GetPayload(), short[0].GetPayload()) {
		t.Error("the payload of index 9 depends on where the workload begins")
	}
}

func TestWorkloadDoesNotCompress(t *testing.T) {
	var all []byte
	for _, m := range generateAll(42, DefaultProfile(), 8, baseTime, 0) {
		// Only the first 8 bytes, which hold the message's number, may compress.
		if got := compressedSize(t, m.GetPayload()); got < len(m.GetPayload())-payloadNumberBytes {
			t.Errorf("a payload of %d bytes compresses to %d", len(m.GetPayload()), got)
		}
		all = append(all, m.GetPayload()...)
	}
	if got := compressedSize(t, all); got < len(all)*999/1000 {
		t.Errorf("payloads of %d bytes compress to %d", len(all), got)
	}
}

func compressedSize(t *testing.T, data []byte) int {
	t.Helper()
	var out bytes.Buffer
	w, err := flate.NewWriter(&out, flate.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Len()
}

// The smallest and the largest generated message must pass a node's limits, and decode unchanged.
func TestWorkloadIsPublishable(t *testing.T) {
	p := Profile{Sizes: []int{payloadNumberBytes, maxPayload}, Mix: []int{50, 50}}
	for _, m := range generateAll(42, p, 2, time.Now(), 0) {
		e, err := message.Seal(counters.Set{}, message.Format{}, PubsubTopic, proto.CloneOf(m), counters.Site{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := message.Wrap(counters.Set{}, message.Format{}, PubsubTopic, e.Bytes()).Message(counters.Site{})
		if err != nil || !proto.Equal(m, got) {
			t.Errorf("a message of %d bytes came back otherwise: %v", len(m.GetPayload()), err)
		}
	}
}

func BenchmarkNewWorkload(b *testing.B) {
	b.SetBytes(65_000_000)
	for b.Loop() {
		generateAll(42, DefaultProfile(), 1000, baseTime, 0)
	}
}

// generateAll is like generate, but returns all messages at once.
func generateAll(seed uint64, p Profile, n int, base time.Time, first int) []*pb.WakuMessage {
	return workload{newMessage: generate(seed, p, n, base, first)}.messages(first, first+n)
}
