package archive_test

import (
	"runtime"
	"slices"
	"testing"
	"weak"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// paddedMessage returns a message with every field, and an unknown field of size bytes.
func paddedMessage(size int) *pb.WakuMessage {
	m := &pb.WakuMessage{
		Payload: []byte("payload"), ContentTopic: "topic", Meta: []byte("meta"), RateLimitProof: []byte("proof"),
		Version: proto.Uint32(1), Timestamp: proto.Int64(1), Ephemeral: new(false),
	}
	m.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 100, protowire.BytesType), make([]byte, size)))
	return m
}

// When Memory strips unknown fields, it must not modify the Envelope's message, which other consumers read.
func TestMemoryDoesNotModifyTheSharedMessage(t *testing.T) {
	for _, size := range []int{10, 10_000} {
		env := received(t, counters.Set{}, message.Aliasing, paddedMessage(size))
		shared, err := env.Message(counters.Site{})
		if err != nil {
			t.Fatal(err)
		}
		payload := &shared.Payload[0]
		storeOne(t, archive.NewMemory(), env)
		if !proto.Equal(shared, paddedMessage(size)) || &shared.Payload[0] != payload {
			t.Errorf("padding of %d bytes: the archive has written to the Envelope's message", size)
		}
	}
}

// The stored row must not point into the decoded message, even at a scalar field, or the buffer is never freed.
func TestPaddedBufferIsFreed(t *testing.T) {
	env := received(t, counters.Set{}, message.Aliasing, paddedMessage(10_000))
	buffer := weak.Make(&env.Bytes()[0])
	row := storeOne(t, archive.NewMemory(), env)
	if runtime.GC(); buffer.Value() != nil {
		t.Error("the stored message keeps its padded buffer in memory")
	}
	runtime.KeepAlive(row)
}

// The archive reuses its batch slices, so it must clear them after each commit.
func TestCommittedBatchIsFreed(t *testing.T) {
	a, env := newArchive(t, archive.NewMemory(), archive.Options{}), envelope(t, 1)
	buffer := weak.Make(&env.Bytes()[0])
	mustStore(t, a, env)
	closeArchive(t, a) // commits, and frees the backend's rows
	if runtime.GC(); buffer.Value() != nil {
		t.Error("the archive keeps its last batch in memory")
	}
	runtime.KeepAlive(a)
}

// Pages returns a lazy iterator, so it must deep-copy the Query, which the caller may modify before iterating.
func TestPagesKeepsNothingOfItsQuery(t *testing.T) {
	b, rows := fiftyRows(t)
	a := start(t, b, archive.Options{})
	for name, reuse := range map[string]func(archive.Query){
		"hashes":         func(q archive.Query) { clear(q.Hashes) },
		"content topics": func(q archive.Query) { q.ContentTopics[0] = "other" },
		"start":          func(q archive.Query) { *q.Start = 0 },
		"end":            func(q archive.Query) { *q.End = 100 },
	} {
		q := archive.Query{
			Hashes:        []message.Hash{rows[0].Key.Hash, rows[1].Key.Hash, rows[2].Key.Hash},
			ContentTopics: []string{rows[0].Message.GetContentTopic()},
			Topic:         archivetest.Topic, Start: new(int64(2)), End: new(int64(3)),
		}
		pages := a.Pages(t.Context(), q)
		reuse(q)
		var got []message.Key
		for p, err := range pages {
			requireIs(t, "page", err, nil)
			for _, row := range p.Rows {
				got = append(got, row.Key)
			}
		}
		if !slices.Equal(got, []message.Key{rows[1].Key}) {
			t.Errorf("%s reused: %d rows, want only the second", name, len(got))
		}
	}
}
