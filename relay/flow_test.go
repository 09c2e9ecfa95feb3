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

// startImpatient starts a node with a short stallTimeout.
func startImpatient(t testing.TB, o Options) *node {
	t.Helper()
	n := newNode(t, p2ptest.Host(t), o)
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

// burst publishes the samples numbered [from, to), as fast as Publish takes them.
func (n *node) burst(from, to, size int) {
	for i := from; i < to; i++ {
		if _, err := n.Publish(n.t.Context(), topicA, sample(i, size)); err != nil {
			n.t.Errorf("message %d: %v", i, err)
			return
		}
	}
}

// expectNoLoss waits until each node has delivered that many messages, and checks that none has dropped any.
func expectNoLoss(t *testing.T, messages int, nodes ...*node) {
	t.Helper()
	defer func() {
		for i, n := range nodes {
			if s := n.stats(topicA); t.Failed() || s.Dropped()+s.SendDropped+s.SendLost > 0 {
				t.Errorf("node %d: %+v", i, s)
			}
		}
	}()
	for _, n := range nodes {
		n.deliveries.wait(t, "deliveries", messages)
	}
}

// burstSize is many times what the queues inside a node hold.
const burstSize = 10_000

// markHeavy marks a test with much traffic. With -short it runs only among the slow tests.
func markHeavy(t *testing.T) {
	if testing.Short() {
		testutil.Slow(t)
	}
}

// With default options, every node in the chain a-b-c gets all of a burst. b reads twice as fast as c, because a node
// doubles PeerRate for peers that it has dialed. Sockets and clock are real, so that CPU time matters.
func TestBurst(t *testing.T) {
	markHeavy(t)
	t.Parallel()
	a, b, c := start(t, Options{}), start(t, Options{}), start(t, Options{})
	connect(t, b, a)
	connect(t, b, c)
	a.burst(0, burstSize, 100)
	expectNoLoss(t, burstSize, a, b, c)
}

// A burst far longer than the publisher's outbound queue loses nothing, because Publish blocks its many callers.
// Forwarding does not block, so the middle node b needs an outbound queue of the default size.
func TestBurstBeyondQueues(t *testing.T) {
	markHeavy(t)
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
		expectNoLoss(t, callers*each, a, b, c)
	})
}

// A consumer is a stage or a validator.
type consumer = func(context.Context, *message.Envelope) error

// slowConsumer returns a consumer that handles one message at a time, and takes a millisecond for every fourth.
func slowConsumer() consumer {
	turn, calls := make(chan struct{}, 1), 0 // a lock; waiting for a sync.Mutex would stop virtual time
	return func(ctx context.Context, _ *message.Envelope) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		if calls++; calls%4 == 0 {
			_ = pause(ctx, time.Millisecond, nil)
		}
		return nil
	}
}

// A slow consumer misses no message as long as it makes progress. That holds for the node's own messages, and for a
// peer's RPC with more messages than fit into a queue.
func TestSlowConsumers(t *testing.T) {
	markHeavy(t)
	const messages, peers = 3000, 2
	for name, options := range map[string]func(consumer) Options{
		"stage": func(slow consumer) Options { return Options{Stages: []Stage{slow}} },
		"inline validator": func(slow consumer) Options {
			return Options{Validators: []Validator{slow}, ValidateInline: InlineAlways}
		},
		"validator": func(slow consumer) Options { return Options{Validators: []Validator{slow}, validations: 1024} },
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				o := options(slowConsumer())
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
					expectNoLoss(t, 2*messages, n)
				}
				expectNoLoss(t, messages, n)
			})
		})
	}
}

// An application misses none of the node's own messages if it consumes faster than a quarter of PeerRate.
func TestSlowApplicationSlowsPublish(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 3000
		var got count
		n := start(t, Options{AllowNoPeers: true, Application: []Stage{slowConsumer(), func(context.Context, *message.Envelope) error {
			got.add()
			return nil
		}}})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = n.RunApplication(ctx) })
		n.burst(0, messages, 8)
		expectNoLoss(t, messages, n)
		cancel()
		running.Wait()
		if got.load() != messages {
			t.Errorf("the application got %d of %d", got.load(), messages)
		}
	})
}

// A node whose stage blocks, like an unavailable store, still forwards all messages. It counts and logs the ones that
// it cannot deliver, and its Publish returns ErrBusy.
func TestStalledStoreStillForwards(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, queue = 200, 128
		g, dropped := newGate(t), logCounter{"message not delivered", new(count)}
		a, c := start(t, Options{}), start(t, Options{})
		b := startImpatient(t, Options{Subscription: queue, Stages: []Stage{g.pass}, Logger: slog.New(dropped)})
		connect(t, a, b)
		connect(t, c, b)
		a.burst(0, messages, 8)
		expectNoLoss(t, messages, c)
		synctest.Wait() // b forwards a message before it finds its own queue full
		dropped.wait(t, "warnings", 1)
		if _, err := b.Publish(t.Context(), topicA, sample(messages, 8)); !errors.Is(err, ErrBusy) {
			t.Errorf("publish into a full queue: %v, want ErrBusy", err)
		}
		g.open()
		b.deliveries.wait(t, "deliveries", queue+1)
		expectCauses(t, b.stats(topicA), map[Cause]uint64{DropSubscription: messages - queue - 1})
		b.publish(topicA, sample(messages, 8))
		expectNoLoss(t, messages+1, a, c)
	})
}

// A topic's handler is the goroutine that runs the stages. A stage that publishes must not wait for room in the
// handler's queue, which would deadlock.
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
		n = start(t, Options{AllowNoPeers: true, PeerRate: PeerRateOff, Subscription: 256, Stages: []Stage{slowConsumer(), reply}})
		dial(t, n).send(topicA, samples(t, 0, messages, 8)...)
		expectNoLoss(t, 2*messages, n)
	})
}

// stuckPeer is a subscriber that reads nothing until it is resumed.
type stuckPeer struct {
	*rawPeer
	resume  func()
	streams count        // streams that the peer has begun to read
	bytes   atomic.Int64 // bytes read from the streams that have ended
}

func addStuckPeer(t *testing.T, n *node) *stuckPeer {
	t.Helper()
	h, resumed := p2ptest.Host(t), make(chan struct{})
	s := &stuckPeer{resume: sync.OnceFunc(func() { close(resumed) })}
	t.Cleanup(s.resume)
	h.SetStreamHandler(pubsub.GossipSubID_v11, func(stream network.Stream) {
		<-resumed
		s.streams.add()
		read, _ := io.Copy(io.Discard, stream)
		s.bytes.Add(read)
		_ = stream.Close()
	})
	s.rawPeer = dialFrom(t, h, n, pubsub.GossipSubID_v11)
	s.graft(topicA)
	p2ptest.Poll(t, "the subscriber", func() bool {
		return slices.Contains(n.gossip.ListPeers(topicA), h.ID()) && n.streams.HasOutboundStream(h.ID())
	})
	return s
}

// If the only subscriber reads nothing, Publish waits instead of overflowing its queue. The wait ends with ErrBusy
// after stallTimeout, or with the context's error. Publish works again once the peer reads.
func TestPublishWaitsForOnlySubscriber(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		fill := func(ctx context.Context, n *node) (err error) {
			for i := 0; err == nil && i < 1000; i++ {
				_, err = n.Publish(ctx, topicA, sample(i, 10_000))
			}
			return err
		}
		impatient := startImpatient(t, Options{OutboundQueue: 256, Subscription: 64})
		addStuckPeer(t, impatient)
		if err := fill(t.Context(), impatient); !errors.Is(err, ErrBusy) {
			t.Errorf("publishing to a peer that takes nothing ended with %v, want ErrBusy", err)
		}

		n := newNode(t, p2ptest.Host(t), Options{OutboundQueue: 256, Subscription: 64})
		n.stallTimeout = time.Hour
		only := addStuckPeer(t, n.run())
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if err := fill(ctx, n); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("publishing to a peer that takes nothing ended with %v, want the context's error", err)
		}
		only.resume()
		n.burst(1000, 1300, 10_000)
		n.closeAndCheck()
		if s := n.stats(topicA); s.Written != s.Published || s.Published < 300 {
			t.Errorf("not all that was published was written: %+v", s)
		}
	})
}

// A peer that reads nothing causes no loss or delay for other peers. Its own losses are counted and logged, and it gets
// messages again when it resumes.
func TestStuckPeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, later, size = 200, 100, 40_000
		lost := logCounter{"message not sent", new(count)}
		source, healthy := start(t, Options{PeerRate: PeerRateOff}), start(t, Options{PeerRate: PeerRateOff})
		n := start(t, Options{PeerRate: PeerRateOff, Logger: slog.New(lost)})
		connect(t, source, n)
		connect(t, healthy, n)
		stuck := addStuckPeer(t, n)
		n.waitMesh(topicA, 3)
		began := time.Now()
		source.burst(0, messages, size)
		if expectNoLoss(t, messages, healthy); time.Since(began) > 0 {
			t.Errorf("the healthy peer has waited for %v", time.Since(began))
		}
		time.Sleep(longestQueueWait + 2*time.Second)
		lost.wait(t, "warnings", 1)
		before := n.stats(topicA)
		if drops := n.PeerDrops(); before.SendLost < messages*9/10 || len(drops) != 1 || drops[stuck.host.ID()] != before.SendLost {
			t.Errorf("want most of the stuck peer's copies lost: %v, %+v", drops, before)
		}
		source.burst(messages, messages+later, size)
		expectNoLoss(t, messages+later, healthy)
		stuck.resume()
		synctest.Wait()
		if s := n.stats(topicA); s.SendLost != before.SendLost || s.Written < before.Written+2*later || s.Sent != s.Written+s.SendLost {
			t.Errorf("want the stuck peer's last copies written; before it reads %+v, and after %+v", before, s)
		}
	})
}

// A stalled stream is reset before SeenTTL is over. Otherwise a peer that resumes reading could take old copies for new
// messages.
func TestStalledStreamIsReset(t *testing.T) {
	for seen, asleep := range map[time.Duration]time.Duration{0: 90 * time.Second, 8 * time.Second: 7 * time.Second} {
		p2ptest.Simulate(t, func(t *testing.T) {
			n := start(t, Options{SeenTTL: seen})
			stuck := addStuckPeer(t, n)
			n.waitMesh(topicA, 1)
			dial(t, n).send(topicA, samples(t, 0, 10, 40_000)...)
			time.Sleep(asleep)
			stuck.resume()
			if synctest.Wait(); stuck.bytes.Load() > 0 || stuck.streams.load() != 2 || n.stats(topicA).SendLost == 0 {
				t.Errorf("after %v the peer has read %d bytes from %d streams, want none from the first, and the rest dropped: %+v",
					asleep, stuck.bytes.Load(), stuck.streams.load(), n.stats(topicA))
			}
		})
	}
}

// Copies queued for a peer that disconnects count as SendLeft instead of SendLost, and cause no warning.
func TestPeerLeaves(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		lost := logCounter{"message not sent to a peer", new(count)}
		n := start(t, Options{Logger: slog.New(lost)})
		leaver := addStuckPeer(t, n)
		n.waitMesh(topicA, 1)
		dial(t, n).send(topicA, samples(t, 0, 10, 40_000)...)
		synctest.Wait()
		_ = leaver.host.Close()
		synctest.Wait()
		if s := n.stats(topicA); s.SendLeft == 0 || s.Sent != s.Written+s.SendLeft || s.SendLost+s.SendDropped > 0 || lost.load() > 0 {
			t.Errorf("%d warnings: %+v", lost.load(), s)
		}
	})
}

// The stages of Options.Application run outside the handler, so their Publish can wait for room in the handler's queue.
func TestApplicationPublishes(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 600
		var n *node
		first := true
		n = start(t, Options{
			AllowNoPeers: true, Subscription: 64, Stages: []Stage{slowConsumer()},
			Application: []Stage{func(ctx context.Context, _ *message.Envelope) error {
				for i := 1; first && i < messages; i++ {
					if _, err := n.Publish(ctx, topicA, sample(i, 8)); err != nil {
						t.Error(err)
						break
					}
				}
				first = false
				return nil
			}},
		})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = n.RunApplication(ctx) })
		defer running.Wait()
		defer cancel()
		n.publish(topicA, sample(0, 8))
		n.deliveries.wait(t, "deliveries", messages)
		_ = n.Close() // RunApplication must outlive Run, which may still be queueing the last message
	})
}

// A stage that runs in the handler gets ErrBusy from Publish as soon as the handler's queue is full. Publish must
// not wait for subscribers either, because they may be waiting for this handler.
func TestHandlerPublishes(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const queue = 128
		var n *node
		ended, first := make(chan error, 1), true
		n = newNode(t, p2ptest.Host(t), Options{Subscription: queue, Stages: []Stage{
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
		addStuckPeer(t, n.run())
		n.publish(topicA, sample(0, 8))
		n.deliveries.wait(t, "deliveries", 1+queue)
		if err := <-ended; !errors.Is(err, ErrBusy) {
			t.Errorf("publishing without end: %v, want ErrBusy", err)
		}
		expectCauses(t, n.stats(topicA), nil)
	})
}

// After a stall, validation stays blocked until the handler has worked off much of its queue. That work must count as
// progress of validation, or the node would stop applying backpressure to its peers' streams.
func TestRecoveryIsProgress(t *testing.T) {
	const queue = 16
	g := newGate(t)
	n := startImpatient(t, Options{Subscription: queue, Stages: []Stage{g.pass}})
	dial(t, n).send(topicA, samples(t, 0, 1+queue, 8)...)
	n.seen[Validated].wait(t, "accepted", 1+queue)
	resumed := time.Now()
	g.open()
	n.deliveries.wait(t, "deliveries", 2)
	n.awaitingValidation.mu.Lock()
	defer n.awaitingValidation.mu.Unlock()
	if n.awaitingValidation.lastProgress.Before(resumed) {
		t.Error("validation looks stalled while the handler makes progress")
	}
}

// limitLink limits the link between two nodes to 5 Mbit/s.
func limitLink(t *testing.T, a, b *node) {
	p2ptest.NetworkOf(t).SetLink(a.host.ID(), b.host.ID(), p2ptest.Link{Delay: 20 * time.Millisecond, BitsPerSecond: 5e6})
}

// Even over a slow link, every message that a stage publishes without an error arrives.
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
		limitLink(t, n, far)
		connect(t, far, n)
		n.publish(topicA, sample(0, 8))
		expectNoLoss(t, 1+<-accepted, far, n)
	})
}

// topicA, which also has a fast subscriber, overloads the link to the only subscriber of topicB. Publish on topicB
// returns ErrBusy during the overload, and every message that it accepts arrives.
func TestLightTopicSharesOverloadedLink(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		both := Options{Topics: []string{topicA, topicB}}
		n, far, near := start(t, both), start(t, both), start(t, Options{})
		limitLink(t, n, far)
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
		light := n.stats(topicB)
		if got := far.stats(topicB).Delivered; got != light.Published || last != nil || light.PublishRefused == 0 || n.stats(topicA).SendLost == 0 {
			t.Errorf("%d messages of the light topic have arrived, and the last Publish ended with %v: %+v", got, last, n.Stats())
		}
	})
}

// A long burst along source-hub-leaf loses nothing, although the hub reads twice as fast as the leaf (PeerRate doubles
// for dialed peers). The leaf needs 30 s, as it would for 10,000 messages of 50 kB at the default rate.
func TestLongBurstThroughHub(t *testing.T) {
	for _, window := range []time.Duration{0, 4 * time.Second} {
		p2ptest.Simulate(t, func(t *testing.T) {
			const messages = 150
			o := Options{PeerRate: 20, ArchiveWindow: window}
			source, hub, leaf := start(t, o), start(t, o), start(t, o)
			connect(t, hub, source)
			connect(t, hub, leaf)
			source.burst(0, messages, 30_000)
			expectNoLoss(t, messages, source, hub, leaf)
		})
	}
}

// Copies for a connected peer that accepts no stream are counted as dropped, and logged.
func TestSubscriberWithoutLink(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		lost := logCounter{"message not sent to a peer", new(count)}
		n := start(t, Options{AllowNoPeers: true, Logger: slog.New(lost)})
		synctest.Wait() // as it starts, gossipsub queues messages for each connected peer, whatever its protocols
		deaf := dial(t, n)
		deaf.subscribe(topicA)
		time.Sleep(time.Second)
		rpc := &pubsub.RPC{}
		rpc.Publish = []*pubsubpb.Message{{Topic: &n.joined(topicA).name}}
		tracer{n.Relay}.DropRPC(rpc, deaf.host.ID())
		_ = deaf.host.Close()
		synctest.Wait()
		tracer{n.Relay}.DropRPC(rpc, deaf.host.ID()) // not counted, because the peer has left
		if s := n.stats(topicA); s.SendDropped != 1 || lost.load() != 1 {
			t.Errorf("%d warnings: %+v", lost.load(), s)
		}
	})
}
