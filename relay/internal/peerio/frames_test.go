package peerio

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func framed(rpc []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(rpc))), rpc...) }

// readRPCs reads stream through Frames. It returns the RPCs, the number of admitted messages, and the final error.
func readRPCs(stream io.Reader, limit int) (rpcs []*pubsubpb.RPC, messages int, err error) {
	f := Frames(context.Background(), stream, limit, Reader{Admit: func(_ context.Context, _ int, message bool) error {
		if message {
			messages++
		}
		return nil
	}})
	in := bufio.NewReader(f)
	for {
		rpc := new(pubsubpb.RPC)
		if err := protodelim.UnmarshalFrom(in, rpc); err != nil {
			return rpcs, messages, err
		}
		rpcs = append(rpcs, rpc)
	}
}

func mixedRPC(t testing.TB) []byte {
	name := topic
	rpc, err := proto.Marshal(&pubsubpb.RPC{
		Subscriptions: []*pubsubpb.RPC_SubOpts{{Topicid: &name, Subscribe: new(true)}},
		Publish:       []*pubsubpb.Message{{Topic: &name, Data: make([]byte, 300)}, {}, {Topic: &name, Data: []byte("x")}},
		Control:       &pubsubpb.ControlMessage{Graft: []*pubsubpb.ControlGraft{{TopicID: &name}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return rpc
}

func TestFrames(t *testing.T) {
	rpc := mixedRPC(t)
	unknown := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1<<40)
	for _, c := range []struct {
		name           string
		stream         []byte
		rpcs, messages int
		want           error
	}{
		{"two RPCs and an empty one", slices.Concat(framed(rpc), framed(nil), framed(rpc)), 11, 6, io.EOF},
		{"messages behind an unknown field", framed(slices.Concat(unknown, rpc)), 6, 3, io.EOF},
		{"cut in a header", framed(rpc)[:3], 0, 0, io.ErrUnexpectedEOF},
		{"cut in a payload", framed(rpc)[:100], 1, 1, io.ErrUnexpectedEOF},
		{"field longer than its RPC", framed(rpc[:100]), 1, 0, errMalformedRPC},
		{"no tag", framed([]byte{0}), 0, 0, errMalformedRPC},
	} {
		t.Run(c.name, func(t *testing.T) {
			rpcs, messages, err := readRPCs(iotest.OneByteReader(bytes.NewReader(c.stream)), 1000)
			if len(rpcs) != c.rpcs || messages != c.messages || !errors.Is(err, c.want) {
				t.Errorf("%d RPCs, %d messages, %v; want %d, %d, %v", len(rpcs), messages, err, c.rpcs, c.messages, c.want)
			}
		})
	}
	if rpcs, _, err := readRPCs(bytes.NewReader(framed(rpc)), len(rpc)-1); len(rpcs) > 0 || err == io.EOF {
		t.Errorf("an RPC over the limit: %d parts, %v", len(rpcs), err)
	}
}

// gossipsub calls Read again after an error. That call must fail too, or the body of an oversized RPC would be parsed
// as further RPCs.
func TestFramesEndAtError(t *testing.T) {
	rpc := framed(mixedRPC(t))
	f := Frames(t.Context(), bytes.NewReader(framed(rpc)), len(rpc)-1, Reader{})
	for range 2 {
		if n, err := f.Read(make([]byte, 1)); n > 0 || err == nil {
			t.Fatalf("read %d bytes of an RPC over the limit, %v", n, err)
		}
	}
}

// Reader.Reading reports the end of a message only once its last byte is read, with or without Reader.Replace.
func TestFramesReportReading(t *testing.T) {
	rpc := framed(mixedRPC(t))
	for name, replace := range map[string]func([]byte) []byte{"passed": nil, "replaced": func([]byte) []byte { return nil }} {
		for size, want := range map[int][]bool{len(rpc): {true, false, true, false, true, false}, 100: {true}} {
			var got []bool
			f := Frames(t.Context(), iotest.OneByteReader(bytes.NewReader(rpc[:size])), len(rpc), Reader{
				Admit:   func(context.Context, int, bool) error { return nil },
				Replace: replace,
				Reading: func(begun bool) { got = append(got, begun) },
			})
			if _, err := io.Copy(io.Discard, f); !slices.Equal(got, want) {
				t.Errorf("%s, %d bytes: reports %v, want %v; error %v", name, size, got, want, err)
			}
		}
	}
}

// Merging the RPCs that Frames yields must give the original RPC, and each message must have passed Reader.Admit.
func FuzzFrames(f *testing.F) {
	f.Add(mixedRPC(f))
	f.Add([]byte{0x10, 1, 0x92, 0, 0x80, 0})
	f.Fuzz(func(t *testing.T, rpc []byte) {
		parts, messages, err := readRPCs(bytes.NewReader(framed(rpc)), len(rpc))
		whole, merged := new(pubsubpb.RPC), new(pubsubpb.RPC)
		if proto.Unmarshal(rpc, whole) != nil {
			if err == io.EOF {
				t.Fatal("a malformed RPC was read to its end")
			}
			return
		}
		if err != io.EOF {
			if !hasGroup(rpc) { // Frames may reject protobuf's obsolete groups, which no gossipsub sends
				t.Fatal(err)
			}
			return
		}
		for _, part := range parts {
			if len(part.GetPublish()) > 1 {
				t.Fatalf("a part has %d messages", len(part.GetPublish()))
			}
			proto.Merge(merged, part)
		}
		if !proto.Equal(merged, whole) || messages != len(whole.GetPublish()) {
			t.Fatalf("%d messages admitted of %v, want %v", messages, merged, whole)
		}
	})
}

func hasGroup(fields []byte) bool {
	for len(fields) > 0 {
		_, kind, n := protowire.ConsumeField(fields)
		if kind == protowire.StartGroupType {
			return true
		}
		fields = fields[n:]
	}
	return false
}
