package relay

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay/internal/peerio"
)

// bufferStream is a stream that reads from and writes to a buffer.
type bufferStream struct {
	network.Stream
	bytes *bytes.Buffer
}

func (s bufferStream) Read(b []byte) (int, error)  { return s.bytes.Read(b) }
func (s bufferStream) Write(b []byte) (int, error) { return s.bytes.Write(b) }

// PeerRate is enforced for each message, however many messages the peer puts into one RPC.
func TestGuardPaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{PeerRate: 1000}.withDefaults()
		r := &Relay{opts: o, awaitingValidation: newBacklog(1, 0), validating: newBacklog(1, 0)}
		w := &rawPeer{t: t, stream: bufferStream{bytes: new(bytes.Buffer)}}
		in := bufio.NewReader(peerio.Frames(t.Context(), w.stream, o.MaxRPCSize, r.newReader("peer", newGuard(nil, o).account("peer"))))
		read := func(messages, size int) time.Duration {
			t.Helper()
			w.send(topicA, slices.Repeat([][]byte{make([]byte, size)}, messages)...)
			began := time.Now()
			for range messages {
				if err := protodelim.UnmarshalFrom(in, new(pubsubpb.RPC)); err != nil {
					t.Fatal(err)
				}
			}
			return time.Since(began).Round(10 * time.Millisecond)
		}
		if wait := read(200, 0); wait != 0 {
			t.Errorf("200 messages of a silent peer: waited %v", wait)
		}
		if wait := read(2050, 0); wait != 2*time.Second {
			t.Errorf("2050 messages at 1000 a second and a budget of 50: waited %v, want 2 s", wait)
		}
		if wait := read(10, 90_000); wait != 100*time.Millisecond {
			t.Errorf("10 messages that count as 10 each, without a budget: waited %v, want 0.1 s", wait)
		}
	})
}

// A peer that sends only invalid messages is disconnected, and again when it reconnects. A peer that sends mostly valid
// messages stays.
func TestGuardBans(t *testing.T) {
	var refused count
	picky := func(_ context.Context, env *message.Envelope) error {
		if m, err := env.Message(siteAsk); err != nil || len(m.GetPayload()) == 8 {
			refused.add()
			return errRefused
		}
		return nil
	}
	n := start(t, Options{Validators: []Validator{picky}})
	mixed, hostile := dial(t, n), dial(t, n)
	mixed.send(topicA, samples(t, 0, 100, 16)...)
	n.deliveries.wait(t, "valid messages", 100)
	mixed.send(topicA, samples(t, 100, 199, 8)...)
	refused.wait(t, "invalid messages", 99) // otherwise Close might drop some of them unvalidated
	hostile.send(topicA, samples(t, 200, 300, 8)...)
	hostile.awaitDisconnect("after 100 invalid messages")
	if err := n.guard.inspect(hostile.host.ID(), new(pubsub.RPC)); !errors.Is(err, errBanned) {
		t.Errorf("an RPC that a banned peer had under way: %v, want it dropped", err)
	}
	again := dialFrom(t, hostile.host, n, pubsub.GossipSubID_v11)
	_ = again.stream.CloseWrite() // forces protocol negotiation, so that n sees the stream
	again.awaitDisconnect("when it comes back")
	mixed.send(topicA, encode(t, sample(300, 16)))
	n.deliveries.wait(t, "valid messages", 101)
	n.closeAndCheck()
	if s := n.stats(topicA); s.Causes[RejectValidator] < 99+maxInvalid {
		t.Errorf("want %d messages rejected or more: %+v", 99+maxInvalid, s)
	}
}

// awaitDisconnect waits until the node has closed the connection, and not only the stream.
func (w *rawPeer) awaitDisconnect(when string) {
	w.t.Helper()
	closed := make(chan struct{})
	w.host.Network().Notify(&network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) {
		if c == w.stream.Conn() {
			close(closed)
		}
	}})
	if w.stream.Conn().IsClosed() { // closed before Notify was called
		return
	}
	select {
	case <-closed:
	case <-p2ptest.Deadline(w.t).Done():
		w.t.Fatalf("peer is not cut off %s", when)
	}
}

// A message that only breaks this node's Limits counts as neither valid nor invalid when deciding to ban its sender.
func TestGuardSparesForwarders(t *testing.T) {
	n := start(t, Options{Limits: message.Limits{MaxSize: 1000}})
	w := dial(t, n)
	for i := range 3 * maxInvalid {
		m := sample(i, 16)
		switch i % 3 {
		case 0:
			m.Payload = make([]byte, 1000+i)
		case 1:
			m.Meta = make([]byte, message.DefaultMaxMeta+1)
		case 2:
			m.ContentTopic = ""
		}
		w.send(topicA, encode(t, m))
	}
	w.send(topicA, encode(t, sample(0, 16)))
	n.deliveries.wait(t, "valid messages", 1)
	w.send(topicA, garbage(maxInvalid)...)
	w.awaitDisconnect("after as many messages that do not decode")
}

// garbage returns distinct messages that do not decode.
func garbage(messages int) (all [][]byte) {
	for i := range messages {
		all = append(all, []byte{0xff, byte(i)})
	}
	return all
}

// A peer that this node has dialed may send twice as much.
func TestGuardTrustsDialed(t *testing.T) {
	a, b := pair(t, Options{PeerRate: 100}, Options{PeerRate: 100})
	dialed, dialer := a.guard.account(b.host.ID()).budget.Limit(), b.guard.account(a.host.ID()).budget.Limit()
	if dialed != 200*messageCost || dialer != 100*messageCost {
		t.Errorf("the dialed peer may send %v bytes a second, the one that dialed %v, want %d and %d", dialed, dialer, 200*messageCost, 100*messageCost)
	}
}

// With PeerRateOff, a peer is neither banned for invalid messages nor slowed down.
func TestGuardOff(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = defaultPeerRate / 2 // twice the burst that the default rate allows
		n := start(t, Options{PeerRate: PeerRateOff})
		w := dial(t, n)
		w.send(topicA, garbage(2*maxInvalid)...)
		time.Sleep(time.Second) // a ban would be in force by now
		began := time.Now()
		w.send(topicA, samples(t, 0, messages, 8)...)
		n.deliveries.wait(t, "valid messages", messages)
		if took := time.Since(began); took > 0 {
			t.Errorf("%d messages took %v, want no wait", messages, took)
		}
	})
}
