package confirm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const topic = "orders"

// fakeNode is the archive and the inbox behind a Server.
type fakeNode struct {
	mu       sync.Mutex
	stored   map[message.Key]string // the topic of each stored message
	accepted bool                   // the inbox has every message
	fsyncErr error
	unskips  int
}

func (h *fakeNode) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *fakeNode) Missing(_ context.Context, keys []message.Key) (missing []int, _ error) {
	h.locked(func() {
		for i := 0; i < len(keys) && !h.accepted; i++ {
			missing = append(missing, i)
		}
	})
	return missing, nil
}

func (h *fakeNode) Unskip(string, message.Key) { h.locked(func() { h.unskips++ }) }

func (h *fakeNode) archive() Archive {
	return Archive{
		Topics: func() []string { return []string{topic} },
		TopicOf: func(k message.Key) (topic string, ok bool) {
			h.locked(func() { topic, ok = h.stored[k] })
			return topic, ok
		},
		Decode: func(topic string, data []byte) (*message.Envelope, message.Key, error) {
			env := message.Wrap(counters.Set{}, message.Format{}, topic, data)
			key, err := env.Key(counters.Site{})
			return env, key, err
		},
		Receive: func(_ context.Context, env *message.Envelope) error {
			h.locked(func() { h.stored[keyOf(env)] = env.Topic() })
			return nil
		},
		Flush: func(context.Context) error { return nil },
		Fsync: func(context.Context) (err error) {
			h.locked(func() { err = h.fsyncErr })
			return err
		},
		Ready: func() error { return nil },
	}
}

// serve runs a Server for messages of up to 1 KiB, and returns a Client that is connected to it.
func (h *fakeNode) serve(t *testing.T) *Client {
	t.Helper()
	h.stored = make(map[message.Key]string)
	sender, server := p2ptest.Host(t), p2ptest.Host(t)
	s := NewServer(server, h.archive(), Options{
		Format: message.Format{Limits: message.Limits{MaxSize: 1 << 10}}, Inbox: h, Logger: slog.New(slog.DiscardHandler),
	})
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	<-s.Ready()
	p2ptest.Connect(t, sender, server)
	ids := []peer.ID{server.ID()}
	return NewClient(sender, message.Blake3, ids, func(string) []peer.ID { return ids })
}

func seal(t *testing.T, topic string, m *pb.WakuMessage) *message.Envelope {
	t.Helper()
	m.ContentTopic = "/shop/1/order/json"
	env, err := message.Seal(counters.Set{}, message.Format{}, topic, m, counters.Site{})
	if err != nil {
		t.Fatal(err)
	}
	return env
}

func keyOf(env *message.Envelope) message.Key {
	key, _ := env.Key(counters.Site{}) // it was decoded or sealed before
	return key
}

// A message is confirmed only if a consumer can fetch it, or has accepted it.
func TestResendConfirmsOrRefuses(t *testing.T) {
	future := new(time.Now().Add(time.Hour).UnixNano())
	for name, c := range map[string]struct {
		fakeNode *fakeNode
		env      *message.Envelope
		want     string // part of the error; "" if the message is confirmed
		refused  bool   // the error concerns this message alone
	}{
		"stored": {new(fakeNode), seal(t, topic, &pb.WakuMessage{}), "", false},
		"future": {
			new(fakeNode), seal(t, topic, &pb.WakuMessage{Timestamp: future}), errFutureTimestamp.Error(), true,
		},
		"future and accepted": {
			&fakeNode{accepted: true}, seal(t, topic, &pb.WakuMessage{Timestamp: future}), "", false,
		},
		"ephemeral":        {new(fakeNode), seal(t, topic, &pb.WakuMessage{Ephemeral: new(true)}), "it is ephemeral", true},
		"topic not joined": {new(fakeNode), seal(t, "other", &pb.WakuMessage{}), "has not kept it", true},
		"fsync fails":      {&fakeNode{fsyncErr: io.ErrShortWrite}, seal(t, topic, &pb.WakuMessage{}), "cannot store", false},
	} {
		t.Run(name, func(t *testing.T) {
			client := c.fakeNode.serve(t)
			stored, err := client.Resend(t.Context(), []*message.Envelope{c.env})
			held, _ := client.Held(t.Context(), []message.Key{keyOf(c.env)})
			if stored[0] != (c.want == "") || held[0] != stored[0] {
				t.Errorf("stored %v, held %v, error %v", stored[0], held[0], err)
			}
			if (err == nil) != stored[0] || !strings.Contains(fmt.Sprint(err), c.want) || errors.Is(err, delivery.ErrRefused) != c.refused {
				t.Errorf("got error %v, want %q, a refusal: %v", err, c.want, c.refused)
			}
		})
	}
}

func TestMessageThatIsStoredAlreadyIsUnskipped(t *testing.T) {
	h, env := new(fakeNode), seal(t, topic, &pb.WakuMessage{})
	if _, err := h.serve(t).Resend(t.Context(), []*message.Envelope{env, env}); err != nil {
		t.Fatal(err)
	}
	h.locked(func() {
		if h.unskips != 1 {
			t.Errorf("unskipped %d times, want once", h.unskips)
		}
	})
}

// Nodes of different releases must interoperate, so the wire format is fixed. A malformed request ends its stream.
func TestConfirmWireFormat(t *testing.T) {
	h, env := new(fakeNode), seal(t, topic, &pb.WakuMessage{Timestamp: new(int64(258))})
	c, hash := h.serve(t), keyOf(env).Hash
	for _, x := range []struct{ request, answer string }{
		{"\x02\x01\x06orders" + string([]byte{byte(len(env.Bytes()))}) + string(env.Bytes()), "\x00\x01"},
		{"\x01\x02" + strings.Repeat("\x00", 40) + "\x00\x00\x00\x00\x00\x00\x01\x02" + string(hash[:]), "\x00\x00\x01"},
		{"\x09", ""},
		{"\x01\xff\xff\x7f", ""},
		{"\x02\x01\x05a", ""},
	} {
		stream, err := c.host.NewStream(p2ptest.Deadline(t), c.peers[0], "/msgpath/confirm/1.0.0/blake3")
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(stream, x.request)
		_ = stream.CloseWrite()
		if answer, err := io.ReadAll(stream); string(answer) != x.answer || (err != nil) != (x.answer == "") {
			t.Errorf("request %x got the answer %x, %v, want %x", x.request, answer, err, x.answer)
		}
	}
	if _, _, err := readAnswer(strings.NewReader("\x00\x01"), 2); err == nil {
		t.Error("an answer for one message passes as one for two")
	}
}

func TestOversizedMessageIsRefusedAlone(t *testing.T) {
	envs := []*message.Envelope{seal(t, topic, &pb.WakuMessage{Payload: make([]byte, 2<<10)}), seal(t, topic, &pb.WakuMessage{})}
	stored, err := new(fakeNode).serve(t).Resend(t.Context(), envs)
	if stored[0] || !stored[1] || !errors.Is(err, delivery.ErrRefused) {
		t.Errorf("got %v, %v, want only the second message stored", stored, err)
	}
}

func TestConcurrentRequestsPerPeerAreLimited(t *testing.T) {
	s := NewServer(nil, Archive{}, Options{})
	got := []bool{s.tryStartRequest("a"), s.tryStartRequest("a"), s.tryStartRequest("a"), s.tryStartRequest("b")}
	s.finishRequest("a")
	got = append(got, s.tryStartRequest("a"))
	if !slices.Equal(got, []bool{true, true, false, true, true}) {
		t.Errorf("got %v, want only the third request of one peer refused", got)
	}
}
