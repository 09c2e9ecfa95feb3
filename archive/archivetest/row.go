package archivetest

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// Topic is the pubsub topic of the rows that Numbered returns.
const Topic = "/waku/2/rs/0/0"

// NewRow returns the row for m on the pubsub topic, with the key computed from m's timestamp and Blake3 hash.
func NewRow(topic string, m *pb.WakuMessage) archive.Row {
	key := message.Key{Timestamp: m.GetTimestamp(), Hash: message.Blake3.Sum(topic, m)}
	return archive.Row{Key: key, Topic: topic, Message: m}
}

// Numbered returns a row whose payload has size bytes (at least 8) and begins with the number n.
// timestamp is in Unix nanoseconds.
func Numbered(n uint64, timestamp int64, size int) archive.Row {
	payload := make([]byte, max(size, 8))
	binary.BigEndian.PutUint64(payload, n)
	return NewRow(Topic, &pb.WakuMessage{
		Payload: payload, ContentTopic: "/archivetest/1/numbered/proto", Timestamp: new(timestamp),
	})
}

// drawRow draws a random row in which each optional field may be absent, empty or set.
func drawRow(t *rapid.T) archive.Row {
	m := &pb.WakuMessage{
		Payload:        drawBytes(t, "payload", 300),
		ContentTopic:   rapid.StringN(1, -1, 80).Draw(t, "contentTopic"),
		Version:        rapid.Ptr(rapid.Uint32(), true).Draw(t, "version"),
		Timestamp:      rapid.Ptr(rapid.Int64(), true).Draw(t, "timestamp"),
		Meta:           drawBytes(t, "meta", message.DefaultMaxMeta),
		RateLimitProof: drawBytes(t, "proof", 300),
		Ephemeral:      rapid.Ptr(rapid.Bool(), true).Draw(t, "ephemeral"),
	}
	return NewRow(rapid.StringN(0, -1, 80).Draw(t, "topic"), m)
}

// drawBytes draws nil, an empty slice or up to limit bytes.
func drawBytes(t *rapid.T, label string, limit int) []byte {
	if !rapid.Bool().Draw(t, label+" present") {
		return nil
	}
	return rapid.SliceOfN(rapid.Byte(), 0, limit).Draw(t, label)
}

// requireSameRow fails unless got equals want in every field, including which fields are absent or empty,
// and got's message hashes to its key.
func requireSameRow(t rapid.TB, got, want archive.Row) {
	t.Helper()
	if got.Key != want.Key || got.Topic != want.Topic {
		t.Fatalf("got row %v on %q, want %v on %q", got.Key, got.Topic, want.Key, want.Topic)
	}
	if !proto.Equal(got.Message, want.Message) {
		t.Fatalf("got message %v, want %v", got.Message, want.Message)
	}
	if h := message.Blake3.Sum(got.Topic, got.Message); h != got.Key.Hash {
		t.Fatalf("row hashes to %s, its key says %s", h, got.Key.Hash)
	}
}
