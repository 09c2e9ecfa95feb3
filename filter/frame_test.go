package filter

import (
	"bufio"
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/filter/internal/filterpb"
	"github.com/msgpath/msgpath/internal/p2p/wire"
	"github.com/msgpath/msgpath/message"
)

func framed(t testing.TB, topic string, data []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	n, err := newFrame(message.Hash{}, criterion{pubsub: topic}, data).WriteTo(&b)
	if err != nil || n != int64(b.Len()) {
		t.Fatalf("%d of %d bytes: %v", n, b.Len(), err)
	}
	return b.Bytes()
}

// FuzzFrame checks that newFrame encodes a push as the generated protobuf code does, and that cutPush reads it back.
func FuzzFrame(f *testing.F) {
	for _, size := range []int{0, 1, 125, 126, 127, 128, 16384, message.DefaultMaxSize} {
		f.Add("/waku/2/rs/0/0", make([]byte, size))
	}
	f.Add("", []byte{1})
	f.Fuzz(func(t *testing.T, topic string, data []byte) {
		topic = strings.ToValidUTF8(topic, "?")
		got := framed(t, topic, data)
		var want bytes.Buffer
		push := &filterpb.MessagePush{WakuMessage: data, PubsubTopic: &topic}
		if _, err := protodelim.MarshalTo(&want, push); err != nil {
			t.Fatal(err)
		}
		if len(data) > 0 && !bytes.Equal(got, want.Bytes()) { // the generated code omits an empty field
			t.Fatalf("got %x, want %x", got, want.Bytes())
		}
		body, err := wire.ReadFrame(bufio.NewReader(bytes.NewReader(got)), len(got))
		if err != nil {
			t.Fatal(err)
		}
		gotTopic, gotData, err := cutPush(body)
		if err != nil || gotTopic != topic || !bytes.Equal(gotData, data) {
			t.Fatalf("read back %q, %x: %v", gotTopic, gotData, err)
		}
	})
}

// countMessageFields returns how many times the encoded push b has the message field.
func countMessageFields(b []byte) (n int) {
	for len(b) > 0 {
		num, typ, k := protowire.ConsumeField(b)
		if k < 0 {
			return n
		}
		if num == fieldMessage && typ == protowire.BytesType {
			n++
		}
		b = b[k:]
	}
	return n
}

// FuzzCutPush checks that cutPush agrees with proto.Unmarshal, except that cutPush also refuses a push without exactly
// one message.
func FuzzCutPush(f *testing.F) {
	whole := framed(f, "/waku/2/rs/0/0", []byte("message"))[1:]
	for _, seed := range [][]byte{
		whole, append(whole, whole...), whole[:len(whole)-1], nil,
		{0x12, 2, 0xc0, 0x80}, // a topic that is not UTF-8
		{0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1}, // a length beyond the input
		{0x08, 1, 0x0a, 0},              // the message field as a varint, then an empty message
		bytes.Repeat([]byte{0x23}, 100), // groups without an end
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		topic, data, err := cutPush(b)
		push := new(filterpb.MessagePush)
		if protoErr := proto.Unmarshal(b, push); protoErr != nil {
			if err == nil {
				t.Fatalf("accepted %x, which is refused: %v", b, protoErr)
			}
			return
		}
		switch n := countMessageFields(b); {
		case n != 1 && err == nil:
			t.Fatalf("accepted %d messages", n)
		case n == 1 && err != nil:
			t.Fatalf("refused: %v", err)
		case n == 1 && (topic != push.GetPubsubTopic() || !bytes.Equal(data, push.GetWakuMessage())):
			t.Fatalf("%q, %x; want %q, %x", topic, data, push.GetPubsubTopic(), push.GetWakuMessage())
		}
	})
}
