package relay

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/test/locktest"
)

// Concurrent calls of Publish, Join and Leave lose no published message (logos-messaging/logos-delivery-go#1070).
func TestConcurrentPublishJoinLeave(t *testing.T) {
	topics := []string{"/t/0", "/t/1", "/t/2", "/t/3"}
	n := start(t, Options{AllowNoPeers: true})
	other := start(t, Options{Topics: topics})
	p2ptest.Connect(t, n.host, other.host)
	var workers sync.WaitGroup
	var published atomic.Int64
	for g := range 8 {
		workers.Go(func() {
			for i := range 80 {
				name := topics[(g+i/8)%len(topics)]
				switch i % 8 {
				case 0:
					expectNilOr(t, n.Join(name), ErrJoined)
				case 7:
					expectNilOr(t, n.Leave(name), ErrNotJoined)
				default:
					_, err := n.Publish(t.Context(), name, sample(1000*g+i, 8))
					expectNilOr(t, err, ErrNotJoined)
					if err == nil {
						published.Add(1)
					}
				}
			}
		})
	}
	workers.Wait()
	if _, err := n.Publish(t.Context(), "/t/other", sample(0, 8)); !errors.Is(err, ErrNotJoined) {
		t.Errorf("publish on a topic never joined: %v", err)
	}
	n.closeAndCheck()
	var delivered uint64
	for _, s := range n.Stats() {
		delivered += s.Delivered
	}
	if delivered != uint64(published.Load()) || delivered == 0 {
		t.Errorf("%d published, %d delivered to the publisher itself", published.Load(), delivered)
	}
}

func expectNilOr(t *testing.T, err, want error) {
	t.Helper()
	if err != nil && !errors.Is(err, want) {
		t.Errorf("%v, want none or %v", err, want)
	}
}

// The size limit applies to the encoded message, not its payload (libp2p/go-libp2p-pubsub#189). TestBadMessages covers
// oversized messages from peers.
func TestSizeLimit(t *testing.T) {
	const limit = 150 * 1024
	a, b := pair(t, Options{}, Options{})
	want := a.publish(topicA, sampleOfSize(t, limit))
	b.deliveries.wait(t, "deliveries", 1)
	if got := b.delivered(); !slices.Equal(got, []message.Hash{want}) {
		t.Errorf("delivered %v, want %v", got, want)
	}
	if _, err := a.Publish(t.Context(), topicA, sampleOfSize(t, limit+1)); !errors.Is(err, message.ErrTooLarge) {
		t.Errorf("%d bytes encoded: %v", limit+1, err)
	}
	if _, err := a.Publish(t.Context(), topicA, sample(0, limit)); !errors.Is(err, message.ErrTooLarge) {
		t.Errorf("%d bytes of payload: %v", limit, err)
	}
	if s := a.stats(topicA); s.PublishRefused != 2 || s.Published != 1 {
		t.Errorf("want 2 refused: %+v", s)
	}
}

// The same bytes on two topics are two messages, with different hashes (ChainSafe/lodestar#9070).
func TestSameBytesOnTwoTopics(t *testing.T) {
	topics := []string{topicA, topicB}
	a, b := start(t, Options{Topics: topics}), start(t, Options{Topics: topics})
	p2ptest.Connect(t, a.host, b.host)
	var hashes []message.Hash
	for i, name := range topics {
		a.waitMesh(name, 1)
		hashes = append(hashes, a.publish(name, sample(0, 100)))
		b.deliveries.wait(t, "deliveries", i+1)
	}
	if got := b.delivered(); hashes[0] == hashes[1] || !slices.Equal(got, hashes) {
		t.Errorf("published %v, delivered %v", hashes, got)
	}
}

// Copies that arrive while the first is being validated count as duplicates (libp2p/go-libp2p-pubsub#173).
func TestCopiesInParallel(t *testing.T) {
	g, counts := newGate(t), counters.New()
	opts, store := withMemStore(Options{Counts: counts, Validators: []Validator{g.pass}})
	n := start(t, opts)
	store.relay = n.Relay
	for range 5 {
		dial(t, n).send(topicA, encode(t, sample(0, 100)))
	}
	n.seen[Received].wait(t, "copies", 5)
	g.open()
	n.awaitValidation(t, topicA)
	n.closeAndCheck()
	if n.deliveries.load() != 1 || len(store.stored) != 1 || store.known != 0 {
		t.Errorf("handled %d times, stored %d, stored before %d", n.deliveries.load(), len(store.stored), store.known)
	}
	validations := uint64(g.waiting.load()) // the test allows more than one copy to be validated
	if got := bySite(counters.Load(counts))[locktest.SiteName(siteValidator)].Decodes; counters.Enabled && got != validations {
		t.Errorf("%d validations, %d decodes", validations, got)
	}
	if s := n.stats(topicA); s.Received != 5 || s.Duplicates != 4 {
		t.Errorf("want 4 duplicates: %+v", s)
	}
}

// Inject ignores whatever another validator has left in ValidatorData (libp2p/go-libp2p-pubsub#231).
func TestForeignValidatorData(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			n := start(t, Options{Path: path})
			other := message.Wrap(counters.Set{}, message.Format{}, topicB, encode(t, sample(99, 8)))
			for i, data := range []any{nil, 42, "text", struct{}{}, (*message.Envelope)(nil), other} {
				m := gossipMessage(topicA, encode(t, sample(i, 8)))
				m.ValidatorData = data
				if err := n.Inject(t.Context(), m); err != nil {
					t.Errorf("%T: %v", data, err)
				}
				hashes := n.delivered()
				if want := message.Blake3.Sum(topicA, sample(i, 8)); len(hashes) != i+1 || hashes[i] != want {
					t.Fatalf("%T: delivered %v, want %v last", data, hashes, want)
				}
			}
		})
	}
}

// A peer's message that a validator has ignored can still be published, and is validated again
// (libp2p/go-libp2p-pubsub#719).
func TestPublishAfterIgnore(t *testing.T) {
	var calls atomic.Int64
	ignoreFirst := func(context.Context, *message.Envelope) error {
		if calls.Add(1) == 1 {
			return ErrIgnore
		}
		return nil
	}
	n := start(t, Options{AllowNoPeers: true, Validators: []Validator{ignoreFirst}})
	dial(t, n).send(topicA, encode(t, sample(0, 8)))
	n.seen[Received].wait(t, "copies", 1)
	n.awaitValidation(t, topicA)
	n.publish(topicA, sample(0, 8))
	n.deliveries.wait(t, "deliveries", 1)
	n.closeAndCheck()
	if s := n.stats(topicA); calls.Load() != 2 || s.Causes[RejectIgnored] != 1 || s.Delivered != 1 {
		t.Errorf("validators ran %d times: %+v", calls.Load(), s)
	}
}

// Concurrent calls of Publish neither lose nor duplicate a message (libp2p/go-libp2p-pubsub#624).
func TestPublishSoak(t *testing.T) {
	const workers, each = 8, 60
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			a, b := pair(t, Options{Path: path}, Options{Path: path})
			var publishing sync.WaitGroup
			for g := range workers {
				publishing.Go(func() {
					for i := range each {
						if _, err := a.Publish(t.Context(), topicA, sample(g*each+i, 2_000)); err != nil {
							t.Error(err)
						}
					}
				})
			}
			publishing.Wait()
			a.deliveries.wait(t, "own deliveries", workers*each)
			b.deliveries.wait(t, "deliveries", workers*each)
			a.closeAndCheck()
			b.closeAndCheck()
			if s := b.stats(topicA); s.Delivered != workers*each || s.Received != s.Delivered {
				t.Errorf("%d published: %+v", workers*each, s)
			}
		})
	}
}

// A publisher delivers its own message once, and its peer does not send it back (libp2p/go-libp2p-pubsub#65).
func TestOneLocalDelivery(t *testing.T) {
	a, b := pair(t, Options{}, Options{})
	for i := range 5 {
		a.publish(topicA, sample(i, 8))
		b.publish(topicA, sample(100+i, 8))
	}
	a.deliveries.wait(t, "deliveries to A", 10)
	b.deliveries.wait(t, "deliveries to B", 10)
	a.closeAndCheck()
	b.closeAndCheck()
	for _, n := range []*node{a, b} {
		if s := n.stats(topicA); s.Delivered != 10 || s.Received != 5 || n.deliveries.load() != 10 {
			t.Errorf("5 published, 5 received: %+v", s)
		}
	}
}

// Each validator runs once per message, even in concurrent validations. The validator slices have spare capacity to
// expose an append to a shared slice, a bug that topicValidator had in logos-messaging/logos-delivery-go.
func TestEachValidatorRunsOncePerMessage(t *testing.T) {
	const parallel = 8
	var together sync.WaitGroup
	together.Add(parallel)
	barrier := func(context.Context, *message.Envelope) error { // waits until all messages are in validation
		together.Done()
		together.Wait()
		return nil
	}
	var mu sync.Mutex
	calls := make(map[string]int)
	called := func(name string) Validator {
		return func(_ context.Context, env *message.Envelope) error {
			mu.Lock()
			defer mu.Unlock()
			calls[name+fmt.Sprintf("%x", env.Bytes()[2:10])]++
			return nil
		}
	}
	opts := Options{Validators: append(make([]Validator, 0, 4), barrier)}
	validators := append(make([]Validator, 0, 4), called("first"), called("second"), called("third"))
	n := start(t, opts)
	if err := n.Join(topicB, validators...); err != nil {
		t.Fatal(err)
	}
	for i := range parallel {
		dial(t, n).send(topicB, encode(t, sample(i, 8)))
	}
	n.deliveries.wait(t, "deliveries", parallel)
	if len(calls) != 3*parallel {
		t.Errorf("validators ran for %d pairs of validator and message, want %d", len(calls), 3*parallel)
	}
	for call, times := range calls {
		if times != 1 {
			t.Errorf("%s ran %d times", call, times)
		}
	}
}

// A stage can publish to its own topic without a deadlock, even with a queue of one (tendermint/tendermint#951).
func TestReplyFromStage(t *testing.T) {
	var n *node
	var published atomic.Int64
	reply := func(ctx context.Context, _ *message.Envelope) error {
		if i := published.Add(1); i < 20 {
			_, err := n.Publish(ctx, topicA, sample(int(i), 8))
			return err
		}
		return nil
	}
	n = start(t, Options{AllowNoPeers: true, Subscription: 1, Stages: []Stage{reply}})
	n.publish(topicA, sample(0, 8))
	n.deliveries.wait(t, "deliveries", 20)
}

// checkUnmodified detects a changed message. The other tests rely on it, through node.lastStage.
func TestCheckUnmodifiedDetectsAChange(t *testing.T) {
	for _, path := range paths {
		env := message.Wrap(counters.Set{}, message.Format{Decoder: path.decoder()}, topicA, encode(t, sample(0, 8)))
		if err := checkUnmodified(message.Blake3, env); err != nil {
			t.Errorf("%v: untouched: %v", path, err)
		}
		m, err := env.Message(siteAsk)
		if err != nil {
			t.Fatal(err)
		}
		m.Timestamp = proto.Int64(1)
		if err := checkUnmodified(message.Blake3, env); err == nil {
			t.Errorf("%v: a changed message passes", path)
		}
	}
}

// An answer to an IWANT that exceeds MaxRPCSize is split into RPCs within that limit, and no message is lost
// (libp2p/go-libp2p-pubsub#307).
func TestLargeAnswerToIWant(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, size, limit = 12, 140 << 10, 1 << 20
		n := start(t, Options{AllowNoPeers: true, MaxRPCSize: limit})
		want := make(map[string]bool)
		iwant := new(pubsubpb.ControlIWant)
		for i := range messages {
			n.publish(topicA, sample(i, size))
			id := GossipID(topicA, encode(t, sample(i, size)))
			want[id] = true
			iwant.MessageIDs = append(iwant.MessageIDs, id)
		}
		h, streams := p2ptest.Host(t), make(chan network.Stream, 1)
		h.SetStreamHandler(pubsub.GossipSubID_v11, func(s network.Stream) { streams <- s })
		w := dialFrom(t, h, n, pubsub.GossipSubID_v11)
		var answers *bufio.Reader
		select {
		case s := <-streams:
			if err := s.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
				t.Fatal(err)
			}
			answers = bufio.NewReader(s)
		case <-p2ptest.Deadline(t).Done():
			t.Fatal("the node opens no stream")
		}
		w.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{iwant}}})
		for len(want) > 0 {
			rpc := new(pubsubpb.RPC)
			if err := (protodelim.UnmarshalOptions{MaxSize: limit}).UnmarshalFrom(answers, rpc); err != nil {
				t.Fatalf("%d of %d messages are missing: %v", len(want), messages, err)
			}
			for _, m := range rpc.GetPublish() {
				delete(want, GossipID(m.GetTopic(), m.GetData()))
			}
		}
	})
}
