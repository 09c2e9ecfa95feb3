package relay

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

func TestRunTwice(t *testing.T) {
	n := start(t, Options{})
	if err := n.Run(t.Context()); !errors.Is(err, ErrClosed) { // the first Run is still running
		t.Errorf("second run: %v", err)
	}
	n.expectNoPeers(t)
	n.closeAndCheck()
	if err := n.Run(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("run after close: %v", err)
	}
}

// expectNoPeers checks that Publish returns ErrNoPeers, which shows that the topic is still joined.
func (n *node) expectNoPeers(t *testing.T) {
	t.Helper()
	if _, err := n.Publish(t.Context(), topicA, sample(0, 8)); !errors.Is(err, ErrNoPeers) {
		t.Errorf("publish: %v", err)
	}
}

func TestCloseBeforeRun(t *testing.T) {
	n := newNode(t, p2ptest.Host(t), Options{})
	for range 2 {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := n.Run(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("run after close: %v", err)
	}
	if err := n.Join(topicB); !errors.Is(err, ErrClosed) {
		t.Errorf("join after close: %v", err)
	}
}

func TestCloseRacesWithRun(t *testing.T) {
	h := p2ptest.Host(t)
	for range 20 {
		n := newNode(t, h, Options{})
		ran := make(chan error, 1)
		go func() { ran <- n.Run(context.Background()) }()
		var closing sync.WaitGroup
		for range 3 {
			closing.Go(func() {
				if err := n.Close(); err != nil {
					t.Error(err)
				}
			})
		}
		closing.Wait()
		expectNilOr(t, <-ran, ErrClosed)
		if _, err := n.Publish(t.Context(), topicA, sample(0, 8)); !errors.Is(err, ErrNotJoined) {
			t.Errorf("publish after close: %v", err)
		}
	}
}

func TestContextEndsRun(t *testing.T) {
	n := newNode(t, p2ptest.Host(t), Options{})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { n.done <- n.Run(ctx) }()
	<-n.Ready()
	cancel()
	if err := <-n.done; err != nil {
		t.Errorf("run: %v", err)
	}
	if err := n.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	for _, err := range []error{n.Join(topicB), n.Leave(topicA), n.WaitMesh(t.Context(), topicA, 1)} {
		if !errors.Is(err, ErrClosed) && !errors.Is(err, ErrNotJoined) {
			t.Errorf("after close: %v", err)
		}
	}
}

// If Run cannot join a topic, its error names the topic, and it leaves the topics that it has joined.
func TestRunCannotJoin(t *testing.T) {
	n := newNode(t, p2ptest.Host(t), Options{})
	n.opts.Topics = []string{topicA, topicA} // set after New, which would refuse the duplicate
	err := n.Run(t.Context())
	if !errors.Is(err, ErrJoined) || !strings.Contains(err.Error(), topicA) {
		t.Errorf("run: %v, want ErrJoined with the topic's name", err)
	}
	select {
	case <-n.Ready():
		t.Error("ready after a failed run")
	default:
	}
	if len(n.joinedTopics()) != 0 {
		t.Error("a topic is still joined")
	}
}

func TestJoinLeaveRejoin(t *testing.T) {
	a, b := pair(t, Options{}, Options{Topics: []string{topicA, topicB}})
	if err := a.Join(topicA); !errors.Is(err, ErrJoined) {
		t.Errorf("second join: %v", err)
	}
	a.publish(topicA, sample(0, 8)) // the failed Join has left the topic working
	b.deliveries.wait(t, "deliveries", 1)
	for _, name := range []string{"", "\xff"} {
		if err := a.Join(name); err == nil {
			t.Errorf("join %q succeeds", name)
		}
	}
	if err := a.Join(topicB, nil); err == nil {
		t.Error("join with a validator that is nil succeeds")
	}
	if err := a.Leave(topicB); !errors.Is(err, ErrNotJoined) {
		t.Errorf("leave a topic never joined: %v", err)
	}
	waiting := make(chan error, 1)
	go func() { waiting <- a.WaitMesh(context.Background(), topicA, 99) }()
	if err := a.Leave(topicA); err != nil {
		t.Fatal(err)
	}
	if err := <-waiting; !errors.Is(err, ErrNotJoined) {
		t.Errorf("wait for the mesh of a topic that is left: %v", err)
	}
	if err := a.Join(topicA); err != nil {
		t.Fatal(err)
	}
	dial(t, a).send(topicA, encode(t, sample(1, 8)))
	a.deliveries.wait(t, "deliveries, one of them to itself", 2)
}

// Leave is called while a validated message still waits for gossipsub's blocked event loop. The message must be
// delivered, and be sent to the peers before the node unsubscribes.
func TestLeaveDeliversAcceptedMessages(t *testing.T) {
	var n *node
	var eventLoop *gate
	sent := make(map[message.Hash]bool) // a slow peer may ask for a second copy at any time
	hold := func(o Observation) {
		switch {
		case o.Event == Received && o.Topic == topicA:
			_ = eventLoop.pass(context.Background(), nil)
		case o.Event == Sent && o.Topic == topicB && !sent[o.Hash]:
			sent[o.Hash] = true
			if left := n.joined(topicB); left == nil || !left.subscribed.Load() {
				t.Error("a peer gets a message after the farewell")
			}
		}
	}
	n = start(t, Options{AllowNoPeers: true, Observers: []Observer{hold}})
	b := start(t, Options{Topics: []string{topicA, topicB}})
	p2ptest.Connect(t, n.host, b.host)
	n.waitMesh(topicA, 1) // b has announced both topics
	w := dial(t, n)
	for i := range 20 {
		validation, contexts := newGate(t), make(chan context.Context, 1)
		eventLoop = newGate(t)
		saveContext := func(ctx context.Context, _ *message.Envelope) error { contexts <- ctx; return nil }
		if err := n.Join(topicB, saveContext, validation.pass); err != nil {
			t.Fatal(err)
		}
		published := make(chan error, 1)
		go func() {
			_, err := n.Publish(context.Background(), topicB, sample(i, 8))
			published <- err
		}()
		validation.waiting.wait(t, "messages in validation", 1)
		w.send(topicA, encode(t, sample(i, 8)))
		eventLoop.waiting.wait(t, "copies that hold up gossipsub", 1)
		validation.open()
		if err := <-published; err != nil { // accepted, and queued for gossipsub
			t.Fatal(err)
		}
		left := make(chan error, 1)
		go func() { left <- n.Leave(topicB) }()
		<-(<-contexts).Done() // Leave has begun: it cancels the validators' context
		eventLoop.open()
		if err := <-left; err != nil {
			t.Fatal(err)
		}
		if s := n.stats(topicB); s.Published != uint64(i+1) || s.Delivered != s.Published {
			t.Fatalf("after leave %d: %+v", i, s)
		}
	}
	b.deliveries.wait(t, "deliveries on both topics", 40)
}

// Stored still delivers and counts a message after its topic was left.
func TestStoredAfterLeave(t *testing.T) {
	held := make(chan *message.Envelope, 10)
	store := func(_ context.Context, env *message.Envelope) error { held <- env; return nil }
	n := start(t, Options{Store: store})
	dial(t, n).send(topicA, samples(t, 0, 3, 8)...)
	n.seen[Received].wait(t, "copies", 3)
	n.awaitValidation(t, topicA)
	if err := n.Leave(topicA); err != nil {
		t.Fatal(err)
	}
	if len(held) != 3 || n.deliveries.load() != 0 {
		t.Fatalf("%d of 3 are in the store, %d delivered", len(held), n.deliveries.load())
	}
	for _, err := range []error{nil, fmt.Errorf("again: %w", ErrDuplicate), errRefused} {
		n.Stored(t.Context(), <-held, err)
	}
	n.closeAndCheck()
	if s := n.stats(topicA); s.Delivered != 1 || s.Known != 1 || s.Causes[DropStore] != 1 || n.deliveries.load() != 1 {
		t.Errorf("want 1 delivered, 1 known, 1 dropped: %+v", s)
	}
}

// Stored accepts a topic that was never joined, because the relay may not be the store's only user.
func TestStoredOfAnUnknownTopic(t *testing.T) {
	ran := 0
	r, err := New(p2ptest.Host(t), Options{Stages: []Stage{func(context.Context, *message.Envelope) error { ran++; return nil }}})
	if err != nil {
		t.Fatal(err)
	}
	env := message.Wrap(counters.Set{}, r.Format(), topicA, encode(t, sample(0, 8)))
	for _, err := range []error{nil, fmt.Errorf("again: %w", ErrDuplicate), errRefused} {
		r.Stored(t.Context(), env, err)
	}
	if s := r.Stats()[0]; ran != 1 || s.Delivered != 1 || s.Known != 1 || s.Causes[DropStore] != 1 {
		t.Errorf("stage ran %d times, want 1 delivered, 1 known, 1 dropped: %+v", ran, s)
	}
}

// A validator that waits for its context does not hold up Close, and its message is accounted for.
func TestCloseEndsValidators(t *testing.T) {
	g := newGate(t)
	n := start(t, Options{Validators: []Validator{g.pass}})
	dial(t, n).send(topicA, samples(t, 0, 3, 8)...)
	g.waiting.wait(t, "copies in validation", 3)
	n.closeAndCheck()
	expectCauses(t, n.stats(topicA), map[Cause]uint64{DropLeft: 3})
}

// New reports a nil host and invalid options in one error.
func TestNew(t *testing.T) {
	_, err := New(nil, Options{Path: 9})
	if err == nil || !strings.Contains(err.Error(), "host is nil") || !strings.Contains(err.Error(), "Path 9") {
		t.Errorf("new without a host, of no path: %v", err)
	}
}
