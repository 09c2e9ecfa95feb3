package relay

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// startImpatient starts a node that soon takes a consumer for stalled.
func startImpatient(t testing.TB, o Options) *node {
	t.Helper()
	n := unstarted(t, p2ptest.Host(t), o)
	n.stallTimeout = 50 * time.Millisecond
	return n.run()
}

// connect has one node dial another, and waits until each has the other in its mesh.
func connect(t testing.TB, from, to *node) {
	t.Helper()
	p2ptest.Connect(t, from.host, to.host)
	awaitMesh(from, to)
	awaitMesh(to, from)
}

func awaitMesh(n, with *node) {
	n.t.Helper()
	for m := n.joined(topicA).mesh; ; {
		size := m.size()
		if m.contains(with.host.ID()) {
			return
		}
		n.waitMesh(topicA, size+1)
	}
}

// burst publishes the messages numbered from up to to, as fast as Publish takes them.
func (n *node) burst(from, to, size int) {
	for i := from; i < to; i++ {
		if _, err := n.Publish(n.t.Context(), topicA, sample(i, size)); err != nil {
			n.t.Errorf("message %d: %v", i, err)
			return
		}
	}
}

// expectAll waits until each node has so many messages, and checks that none has dropped any.
func expectAll(t *testing.T, messages int, nodes ...*node) {
	t.Helper()
	defer func() {
		for i, n := range nodes {
			if s := n.on(topicA); t.Failed() || s.Dropped()+s.SendDropped+s.SendLost > 0 {
				t.Errorf("node %d: %+v", i, s)
			}
		}
	}()
	for _, n := range nodes {
		n.passed.wait(t, "deliveries", messages)
	}
}

// burstSize is many times what the queues inside a node hold.
const burstSize = 10_000

// heavy marks a test with much traffic. With -short it runs only among the slow tests.
func heavy(t *testing.T) {
	if testing.Short() {
		testutil.Slow(t)
	}
}

// TestBurst: with default options every node of a line gets all of a burst. The second node
// reads twice as fast as the third, which has not dialed it. The sockets and the clock are real, so
// that the time of the CPU counts.
func TestBurst(t *testing.T) {
	heavy(t)
	t.Parallel()
	a, b, c := start(t, Options{}), start(t, Options{}), start(t, Options{})
	connect(t, b, a)
	connect(t, b, c)
	a.burst(0, burstSize, 100)
	expectAll(t, burstSize, a, b, c)
}

// TestBurstBeyondQueues: Publish slows down, so that a burst may be far longer than the queue to its
// subscriber, also with many callers. A node that forwards needs a queue for what its next peer lags.
func TestBurstBeyondQueues(t *testing.T) {
	heavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const callers, each = 500, 6
		o := Options{Subscription: 128, ValidateQueue: 128}
		b, c := start(t, o), start(t, o)
		o.OutboundQueue = 64
		a := start(t, o)
		connect(t, b, a)
		connect(t, b, c)
		var publishing sync.WaitGroup
		for i := range callers {
			publishing.Go(func() { a.burst(i*each, (i+1)*each, 2000) })
		}
		publishing.Wait()
		expectAll(t, callers*each, a, b, c)
	})
}

// A consumer is a stage or a validator.
type consumer = func(context.Context, *message.Envelope) error

// sluggish takes a millisecond for each fourth message, one at a time.
func sluggish() consumer {
	turn, calls := make(chan struct{}, 1), 0 // a goroutine that waits for a mutex stops virtual time
	return func(ctx context.Context, _ *message.Envelope) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		if calls++; calls%4 == 0 {
			_ = pause(ctx, time.Millisecond, nil) // its work
		}
		return nil
	}
}

// TestSlowConsumers: a consumer that is slow and makes progress misses nothing, be it of RPCs
// with more messages than a queue holds or of the node's own.
func TestSlowConsumers(t *testing.T) {
	heavy(t)
	const messages, peers = 3000, 2
	for name, options := range map[string]func(consumer) Options{
		"stage": func(slow consumer) Options { return Options{Stages: []Stage{slow}} },
		"inline validator": func(slow consumer) Options {
			return Options{Validators: []Validator{slow}, ValidateInline: InlineAlways}
		},
		"validator": func(slow consumer) Options { return Options{Validators: []Validator{slow}, Validations: 1024} },
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				o := options(sluggish())
				o.PeerRate, o.AllowNoPeers = PeerRateOff, true
				n := start(t, o)
				var sending sync.WaitGroup
				defer sending.Wait()
				for i := range peers {
					w := dial(t, n)
					sending.Go(func() { w.send(topicA, samples(t, i*messages/peers, (i+1)*messages/peers, 8)...) })
				}
				if name == "stage" {
					n.burst(messages, 2*messages, 8)
					expectAll(t, 2*messages, n)
				}
				expectAll(t, messages, n)
			})
		})
	}
}

// TestSlowApplicationSlowsPublish: an application that takes more than a quarter of PeerRate
// misses nothing.
func TestSlowApplicationSlowsPublish(t *testing.T) {
	heavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 3000
		var got count
		n := start(t, Options{AllowNoPeers: true, Application: []Stage{sluggish(), func(context.Context, *message.Envelope) error {
			got.add()
			return nil
		}}})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = n.RunApplication(ctx) })
		n.burst(0, messages, 8)
		expectAll(t, messages, n)
		cancel()
		running.Wait()
		if got.load() != messages {
			t.Errorf("the application got %d of %d", got.load(), messages)
		}
	})
}

// TestStalledStoreStillForwards: a node whose store is away forwards all messages, counts and
// logs those that it drops, and refuses its own.
func TestStalledStoreStillForwards(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, queue = 200, 128
		g, dropped := newGate(t), logged{"message not delivered", new(count)}
		a, c := start(t, Options{}), start(t, Options{})
		b := startImpatient(t, Options{Subscription: queue, Stages: []Stage{g.pass}, Logger: slog.New(dropped)})
		connect(t, a, b)
		connect(t, c, b)
		a.burst(0, messages, 8)
		expectAll(t, messages, c)
		synctest.Wait() // b forwards a message before it finds its own queue full
		dropped.wait(t, "warnings", 1)
		if _, err := b.Publish(t.Context(), topicA, sample(messages, 8)); !errors.Is(err, ErrBusy) {
			t.Errorf("publish into a full queue: %v, want ErrBusy", err)
		}
		g.open()
		b.passed.wait(t, "deliveries", queue+1)
		expectCauses(t, b.on(topicA), map[Cause]uint64{DropSubscription: messages - queue - 1})
		b.publish(topicA, sample(messages, 8))
		expectAll(t, messages+1, a, c)
	})
}

// TestReplyInBurst: a stage that publishes does not wait for the queue that it empties.
func TestReplyInBurst(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 1000
		var n *node
		var replies atomic.Int64
		reply := func(ctx context.Context, env *message.Envelope) (err error) {
			if env.Arrival().From != "" {
				_, err = n.Publish(ctx, topicA, sample(messages+int(replies.Add(1)), 8))
			}
			return err
		}
		n = start(t, Options{AllowNoPeers: true, PeerRate: PeerRateOff, Subscription: 256, Stages: []Stage{sluggish(), reply}})
		dial(t, n).send(topicA, samples(t, 0, messages, 8)...)
		expectAll(t, 2*messages, n)
	})
}

// suspended is a subscriber that reads nothing until it is resumed.
type suspended struct {
	*wire
	resume  func()
	streams count        // that it has begun to read
	bytes   atomic.Int64 // of those that have ended
}

func suspend(t *testing.T, n *node) *suspended {
	t.Helper()
	h, resumed := p2ptest.Host(t), make(chan struct{})
	s := &suspended{resume: sync.OnceFunc(func() { close(resumed) })}
	t.Cleanup(s.resume)
	h.SetStreamHandler(pubsub.GossipSubID_v11, func(stream network.Stream) {
		<-resumed
		s.streams.add()
		read, _ := io.Copy(io.Discard, stream)
		s.bytes.Add(read)
		_ = stream.Close()
	})
	s.wire = dialFrom(t, h, n, pubsub.GossipSubID_v11)
	s.graft(topicA)
	p2ptest.Poll(t, "the subscriber", func() bool { return slices.Contains(n.gossip.ListPeers(topicA), h.ID()) && n.streams.Serves(h.ID()) })
	return s
}

// TestPublishWaitsForOnlySubscriber: Publish overflows no queue. It waits under its context,
// gives up on a peer that takes nothing, and goes on when the peer does.
func TestPublishWaitsForOnlySubscriber(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		fill := func(ctx context.Context, n *node) (err error) {
			for i := 0; err == nil && i < 1000; i++ {
				_, err = n.Publish(ctx, topicA, sample(i, 10_000))
			}
			return err
		}
		impatient := startImpatient(t, Options{OutboundQueue: 256, Subscription: 64})
		suspend(t, impatient)
		if err := fill(t.Context(), impatient); !errors.Is(err, ErrBusy) {
			t.Errorf("publishing to a peer that takes nothing ended with %v, want ErrBusy", err)
		}

		n := unstarted(t, p2ptest.Host(t), Options{OutboundQueue: 256, Subscription: 64})
		n.stallTimeout = time.Hour
		only := suspend(t, n.run())
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if err := fill(ctx, n); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("publishing to a peer that takes nothing ended with %v, want the context's error", err)
		}
		only.resume()
		n.burst(1000, 1300, 10_000)
		n.settle()
		if s := n.on(topicA); s.Written != s.Published || s.Published < 300 {
			t.Errorf("not all that was published was written: %+v", s)
		}
	})
}

// TestStuckPeer: a peer that takes nothing costs the others neither messages nor time. What it misses is
// counted and logged, and it is served again when it reads.
func TestStuckPeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, later, size = 200, 100, 40_000
		lost := logged{"message not sent", new(count)}
		source, healthy := start(t, Options{PeerRate: PeerRateOff}), start(t, Options{PeerRate: PeerRateOff})
		n := start(t, Options{PeerRate: PeerRateOff, Logger: slog.New(lost)})
		connect(t, source, n)
		connect(t, healthy, n)
		stuck := suspend(t, n)
		n.waitMesh(topicA, 3)
		began := time.Now()
		source.burst(0, messages, size)
		if expectAll(t, messages, healthy); time.Since(began) > 0 {
			t.Errorf("the healthy peer has waited for %v", time.Since(began))
		}
		time.Sleep(longestWait + 2*time.Second)
		lost.wait(t, "warnings", 1)
		before := n.on(topicA)
		if drops := n.PeerDrops(); before.SendLost < messages*9/10 || len(drops) != 1 || drops[stuck.host.ID()] != before.SendLost {
			t.Errorf("want most of the stuck peer's copies lost: %v, %+v", drops, before)
		}
		source.burst(messages, messages+later, size)
		expectAll(t, messages+later, healthy)
		stuck.resume()
		synctest.Wait()
		if s := n.on(topicA); s.SendLost != before.SendLost || s.Written < before.Written+2*later || s.Sent != s.Written+s.SendLost {
			t.Errorf("want the stuck peer's last copies written; before it reads %+v, and after %+v", before, s)
		}
	})
}

// TestStalledStreamIsReset: a peer that wakes up shortly before SeenTTL is over finds no old messages in its stream.
func TestStalledStreamIsReset(t *testing.T) {
	for seen, asleep := range map[time.Duration]time.Duration{0: 90 * time.Second, 8 * time.Second: 7 * time.Second} {
		p2ptest.Simulate(t, func(t *testing.T) {
			n := start(t, Options{SeenTTL: seen})
			stuck := suspend(t, n)
			n.waitMesh(topicA, 1)
			dial(t, n).send(topicA, samples(t, 0, 10, 40_000)...)
			time.Sleep(asleep)
			stuck.resume()
			if synctest.Wait(); stuck.bytes.Load() > 0 || stuck.streams.load() != 2 || n.on(topicA).SendLost == 0 {
				t.Errorf("after %v the peer has read %d bytes from %d streams, want none from the first, and the rest dropped: %+v",
					asleep, stuck.bytes.Load(), stuck.streams.load(), n.on(topicA))
			}
		})
	}
}

// TestPeerLeaves: copies for a peer that has disconnected are no loss, and cause no warning.
func TestPeerLeaves(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		lost := logged{"message not sent to a peer", new(count)}
		n := start(t, Options{Logger: slog.New(lost)})
		leaves := suspend(t, n)
		n.waitMesh(topicA, 1)
		dial(t, n).send(topicA, samples(t, 0, 10, 40_000)...)
		synctest.Wait()
		_ = leaves.host.Close()
		synctest.Wait()
		if s := n.on(topicA); s.SendLeft == 0 || s.Sent != s.Written+s.SendLeft || s.SendLost+s.SendDropped > 0 || lost.load() > 0 {
			t.Errorf("%d warnings: %+v", lost.load(), s)
		}
	})
}

// TestApplicationPublishes: the application does not empty the handler's queue, so it waits for
// room there like any caller.
func TestApplicationPublishes(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 600
		var n *node
		first := true
		n = start(t, Options{AllowNoPeers: true, Subscription: 64, Stages: []Stage{sluggish()}, Application: []Stage{
			func(ctx context.Context, _ *message.Envelope) error {
				for i := 1; first && i < messages; i++ {
					if _, err := n.Publish(ctx, topicA, sample(i, 8)); err != nil {
						t.Error(err)
						break
					}
				}
				first = false
				return nil
			},
		}})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = n.RunApplication(ctx) })
		defer running.Wait()
		defer cancel()
		n.publish(topicA, sample(0, 8))
		n.passed.wait(t, "deliveries", messages)
		_ = n.Close() // RunApplication must outlive Run, which may still be queueing the last message
	})
}

// TestHandlerPublishes: a stage of the handler waits neither for subscribers, which may be waiting
// for it, nor for its own queue, and does not overflow that.
func TestHandlerPublishes(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const queue = 128
		var n *node
		ended, first := make(chan error, 1), true
		n = unstarted(t, p2ptest.Host(t), Options{Subscription: queue, Stages: []Stage{
			func(ctx context.Context, _ *message.Envelope) (err error) {
				if first {
					for i := 1; err == nil; i++ {
						_, err = n.Publish(ctx, topicA, sample(i, 10_000))
					}
					ended <- err
				}
				first = false
				return nil
			},
		}})
		n.stallTimeout = time.Hour
		suspend(t, n.run())
		n.publish(topicA, sample(0, 8))
		n.passed.wait(t, "deliveries", 1+queue)
		if err := <-ended; !errors.Is(err, ErrBusy) {
			t.Errorf("publishing without end: %v, want ErrBusy", err)
		}
		expectCauses(t, n.on(topicA), nil)
	})
}

// TestRecoveryIsProgress: after a stall the handler takes many messages before validation gets a
// place. Meanwhile the peers' streams must go on waiting.
func TestRecoveryIsProgress(t *testing.T) {
	const queue = 16
	g := newGate(t)
	n := startImpatient(t, Options{Subscription: queue, Stages: []Stage{g.pass}})
	dial(t, n).send(topicA, samples(t, 0, 1+queue, 8)...)
	n.seen[Validated].wait(t, "accepted", 1+queue)
	resumed := time.Now()
	g.open()
	n.passed.wait(t, "deliveries", 2)
	n.unvalidated.mu.Lock()
	defer n.unvalidated.mu.Unlock()
	if n.unvalidated.lastProgress.Before(resumed) {
		t.Error("validation looks stalled while the handler makes progress")
	}
}

// narrow makes the link between two nodes one of 5 Mbit/s.
func narrow(t *testing.T, a, b *node) {
	p2ptest.NetworkOf(t).SetLink(a.host.ID(), b.host.ID(), p2ptest.Link{Delay: 20 * time.Millisecond, BitsPerSecond: 5e6})
}

// TestRepliesOnNarrowLink: what a stage publishes without an error arrives.
func TestRepliesOnNarrowLink(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		var n *node
		accepted, first := make(chan int, 1), true
		n = start(t, Options{Stages: []Stage{func(ctx context.Context, _ *message.Envelope) (err error) {
			if !first {
				return nil
			}
			first = false
			replies, began := 0, time.Now()
			for ; replies < 120; replies++ {
				if _, err = n.Publish(ctx, topicA, sample(1+replies, 100_000)); err != nil {
					break
				}
			}
			if !errors.Is(err, ErrBusy) || replies < 40 || time.Since(began) > 0 {
				t.Errorf("%d replies in %v, then %v: want 4 MB at once, then ErrBusy", replies, time.Since(began), err)
			}
			accepted <- replies
			return nil
		}}})
		far := start(t, Options{})
		narrow(t, n, far)
		connect(t, far, n)
		n.publish(topicA, sample(0, 8))
		expectAll(t, 1+<-accepted, far, n)
	})
}

// TestLightTopicBesideHeavy: one topic, which has a fast subscriber too, overloads the link to the only subscriber
// of another. Publish on that one is refused meanwhile, and all that it accepts arrives.
func TestLightTopicBesideHeavy(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		both := Options{Topics: []string{topicA, topicB}}
		n, far, near := start(t, both), start(t, both), start(t, Options{})
		narrow(t, n, far)
		connect(t, far, n)
		connect(t, near, n)
		n.waitMesh(topicB, 1)
		var publishing sync.WaitGroup
		publishing.Go(func() {
			for i := range 250 { // 8 Mbit/s for 25 s
				n.burst(i, i+1, 100_000)
				time.Sleep(100 * time.Millisecond)
			}
		})
		var last error
		for i, began := 0, time.Now(); time.Since(began) < time.Minute; i++ {
			if _, last = n.Publish(t.Context(), topicB, sample(i, 100)); last != nil && !errors.Is(last, ErrBusy) {
				t.Error(last)
			}
			time.Sleep(time.Second)
		}
		publishing.Wait()
		light := n.on(topicB)
		if got := far.on(topicB).Delivered; got != light.Published || last != nil || light.PublishRefused == 0 || n.on(topicA).SendLost == 0 {
			t.Errorf("%d messages of the light topic have arrived, and the last Publish ended with %v: %+v", got, last, n.Stats())
		}
	})
}

// TestLongBurstThroughHub: the hub has dialed both, so it reads twice as fast as its leaf. The burst takes
// the leaf 30 s, as do 10,000 messages of 50 kB at the default rate.
func TestLongBurstThroughHub(t *testing.T) {
	for _, window := range []time.Duration{0, 4 * time.Second} {
		p2ptest.Simulate(t, func(t *testing.T) {
			const messages = 150
			o := Options{PeerRate: 20, ArchiveWindow: window}
			source, hub, leaf := start(t, o), start(t, o), start(t, o)
			connect(t, hub, source)
			connect(t, hub, leaf)
			source.burst(0, messages, 30_000)
			expectAll(t, messages, source, hub, leaf)
		})
	}
}

// TestSubscriberWithoutLink: the copies for a peer that takes no stream are counted and logged.
func TestSubscriberWithoutLink(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		lost := logged{"message not sent to a peer", new(count)}
		n := start(t, Options{AllowNoPeers: true, Logger: slog.New(lost)})
		deaf := dial(t, n)
		deaf.subscribe(topicA)
		time.Sleep(time.Second)
		rpc := &pubsub.RPC{}
		rpc.Publish = []*pubsubpb.Message{{Topic: &n.joined(topicA).name}}
		tracer{n.Relay}.DropRPC(rpc, deaf.host.ID())
		_ = deaf.host.Close()
		synctest.Wait()
		tracer{n.Relay}.DropRPC(rpc, deaf.host.ID()) // it has left
		if s := n.on(topicA); s.SendDropped != 1 || lost.load() != 1 {
			t.Errorf("%d warnings: %+v", lost.load(), s)
		}
	})
}
