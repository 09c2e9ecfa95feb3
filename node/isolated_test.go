package node

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

const (
	// An outbox whose node has no peers is suspended: it claims messages only once every 10 s, which is called a probe.
	// After suspendDelay, such an outbox is suspended and its next probe is still far off.
	suspendDelay = 5 * time.Second
	// shortTimeout leaves time for two polls at the default interval.
	shortTimeout = 3 * delivery.DefaultPoll

	unpublishedWarning = "messages are not published"
)

// simulateSender runs a test in virtual time.
func simulateSender(t *testing.T, o delivery.Options, test func(*testing.T, *sender)) {
	p2ptest.Simulate(t, func(t *testing.T) { test(t, newSender(t, virtualDatabase(t), o)) })
}

func expectAfter(t *testing.T, wait time.Duration, messages *atomic.Int64, want int64) {
	t.Helper()
	time.Sleep(wait)
	if got := messages.Load(); got != want {
		t.Errorf("%d of %d messages have arrived after %v", got, want, wait)
	}
}

func (s *sender) triesIn(span time.Duration) int64 {
	before := s.tries.Load()
	time.Sleep(span)
	return s.tries.Load() - before
}

func TestIsolatedFollowsThePeersOfAllTopics(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		topics := shards(3)
		n := run(t, options(topics...))
		expect := func(state string, want bool) {
			t.Helper()
			time.Sleep(time.Second) // subscriptions reach the node
			if got := n.isolated(); got != want {
				t.Errorf("%s: isolated() = %t, want %t", state, got, want)
			}
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		expect("no connection", true)

		peer := newSubscriber(t, options("another topic"))
		peer.connect(t, n)
		expect("a peer without a common topic", true)

		must(peer.Join(topics[2]))
		expect("a peer on the last topic", false)
		if got := n.lastTopicWithPeer.Load(); got == nil || *got != topics[2] {
			t.Errorf("the node does not remember that %s has a peer", topics[2])
		}

		must(peer.Join(topics[1]))
		expect("a peer on two topics", false)
		if got := n.lastTopicWithPeer.Load(); got == nil || *got != topics[2] {
			t.Error("isolated has scanned the topics, although the remembered one still has a peer")
		}

		must(peer.Relay().Leave(topics[2]))
		expect("the peer has left the remembered topic", false)

		must(n.Relay().Leave(topics[1]))
		expect("the node has left the only common topic", true)

		must(peer.Join(topics[0]))
		expect("a peer on the first topic", false)

		peer.stop(t)
		expect("the peer has stopped", true)
	})
}

func TestOutboxWithoutPeersIsSuspended(t *testing.T) {
	for _, poll := range []time.Duration{0, time.Minute} {
		t.Run(fmt.Sprint("poll ", poll), func(t *testing.T) {
			simulateSender(t, delivery.Options{Poll: poll}, func(t *testing.T, s *sender) {
				s.enqueue(t, shard0, 200)
				n := run(t, s.options())
				time.Sleep(suspendDelay)
				if got, want := s.triesIn(20*time.Second), int64(2*delivery.DefaultBatch); got != want {
					t.Errorf("%d tries in 20 s, want %d, which are two claims", got, want)
				}
				peer := newSubscriber(t, options(shard0))
				peer.connect(t, n)
				expectAfter(t, shortTimeout, &peer.received, 200)
			})
		})
	}
}

// The peer connects before the outbox is suspended, or just after an attempt has postponed the only message.
func TestPostponedMessageDoesNotWaitForALongPoll(t *testing.T) {
	for _, tries := range []int64{1, 2, 3} {
		t.Run(fmt.Sprint("after try ", tries), func(t *testing.T) {
			simulateSender(t, delivery.Options{Poll: time.Hour}, func(t *testing.T, s *sender) {
				s.enqueue(t, shard0, 1)
				n := run(t, s.options())
				peer := newSubscriber(t, options(shard0))
				p2ptest.Poll(t, "the try", func() bool { return s.tries.Load() >= tries })
				peer.connect(t, n)
				expectAfter(t, publishRetryDelay+shortTimeout, &peer.received, 1)
			})
		})
	}
}

func TestSuspendedOutboxReportsAndStops(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		s.enqueue(t, shard0, 3)
		n := run(t, s.options())
		time.Sleep(3*time.Minute + 35*time.Second)
		health, err := s.Diagnose(t.Context(), outgoing(t, s))
		if err != nil || health.Stalled != 3 || health.Trouble.Cause != delivery.CauseUnpublished {
			t.Errorf("health %+v, %v, want 3 messages that are stalled as unpublished", health, err)
		}
		if got := s.log.count(unpublishedWarning); got != 4 {
			t.Errorf("%d warnings, want 4, which is one a minute", got)
		}
		began := time.Now()
		n.stop(t)
		if took := time.Since(began); took > shortTimeout {
			t.Errorf("the shutdown took %v", took)
		}
	})
}

func TestInboxWorksWhileOutboxIsSuspended(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		var handled atomic.Int64
		s.Handle(shard1, func(context.Context, *sql.Tx, delivery.Message) error {
			handled.Add(1)
			return nil
		})
		s.enqueue(t, shard0, 1)
		run(t, s.options())
		time.Sleep(suspendDelay)
		if _, err := s.Accept(t.Context(), delivery.Message{Topic: shard1, ContentTopic: "order"}); err != nil {
			t.Fatal(err)
		}
		expectAfter(t, shortTimeout, &handled, 1)
	})
}

func TestBacklogIsConfirmedAfterSuspension(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		archiving := options(shard0)
		archiving.Archive, archiving.Sync = "memory", true
		peer := newSubscriber(t, archiving)
		o := s.options()
		o.Archive, o.ConfirmPeers = "memory", []string{peer.ID().String()}
		s.enqueue(t, shard0, 10)
		n := run(t, o)
		time.Sleep(suspendDelay)
		peer.connect(t, n)
		expectAfter(t, 2*time.Second, &peer.received, 10)
		if got := s.Stats().Confirmed; got != 10 {
			t.Errorf("%d of 10 messages are confirmed", got)
		}
	})
}

func TestTopicWithAPeerDoesNotWaitForOneWithout(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		s.enqueue(t, shard0, 10)
		peer := newSubscriber(t, options(shard1))
		peer.connect(t, run(t, s.options()))
		time.Sleep(suspendDelay)
		s.enqueue(t, shard1, 1)
		expectAfter(t, shortTimeout, &peer.received, 1)
	})
}

// In both cases the node has no peers, and some messages keep failing for another reason.
func TestOnlyLackOfPeersSuspendsOutbox(t *testing.T) {
	for name, prepare := range map[string]func(*sender, *Options){
		"AllowNoPeers": func(_ *sender, o *Options) { o.Relay.AllowNoPeers = true },
		"own Publisher": func(s *sender, _ *Options) {
			s.ownPublisher = func(_ context.Context, topic string, _ []byte) error {
				if topic == shard0 {
					return nil
				}
				return delivery.Later(time.Second, errors.New("the broker has no such topic"))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
				o := s.options()
				prepare(s, &o)
				s.enqueue(t, "not joined", 10)
				run(t, o)
				time.Sleep(suspendDelay)
				s.enqueue(t, shard0, 1)
				time.Sleep(shortTimeout)
				if got := s.Stats().Published; got != 1 {
					t.Errorf("%d messages are published, want 1", got)
				}
			})
		})
	}
}

// One probe finds the messages of divertedTopic, even with Batch 1, where an ordinary claim covers only one topic.
func TestDivertedTopicWaitsForOneProbe(t *testing.T) {
	for _, batch := range []int{0, 1} {
		t.Run(fmt.Sprint("batch ", batch), func(t *testing.T) {
			simulateSender(t, delivery.Options{Batch: batch}, func(t *testing.T, s *sender) {
				o := s.options()
				o.Relay.Topics = shards(8)
				for _, topic := range o.Relay.Topics {
					s.enqueue(t, topic, 10)
				}
				run(t, o)
				time.Sleep(suspendDelay)
				s.enqueue(t, divertedTopic, 16) // more than the topic's share of one claim
				expectAfter(t, 12*time.Second, &s.diverted, 16)
			})
		})
	}
}

func TestDivertedTrafficPreventsSuspension(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		s.enqueue(t, shard0, 10)
		run(t, s.options())
		for sent := range int64(20) {
			s.enqueue(t, divertedTopic, 1)
			expectAfter(t, shortTimeout, &s.diverted, sent+1)
		}
	})
}

// docs/delivery.md recommends a second Delivery with another Consumer for topics that bypass the node.
func TestDeliveryWithAnotherConsumerIsNotSuspended(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		s.enqueue(t, shard0, 10)
		run(t, s.options())
		second := newSender(t, s.db, delivery.Options{Consumer: "mail"})
		ended := make(chan error)
		go func() { ended <- second.Run(t.Context(), nil) }()
		t.Cleanup(func() {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
		time.Sleep(suspendDelay)
		second.enqueue(t, divertedTopic, 1)
		expectAfter(t, shortTimeout, &second.diverted, 1)
	})
}

// The other sender polls a second after a probe, every time, because its interval is a multiple of the probes'. It
// would never find a message that each probe postponed.
func TestProbeDoesNotHideMessagesFromAnotherSender(t *testing.T) {
	simulateSender(t, delivery.Options{}, func(t *testing.T, s *sender) {
		s.enqueue(t, shard0, 1)
		run(t, s.options())
		p2ptest.Poll(t, "a probe", func() bool { return s.tries.Load() == 3 })
		time.Sleep(time.Second)
		other := newSender(t, s.db, delivery.Options{Poll: 30 * time.Second})
		other.ownPublisher = func(context.Context, string, []byte) error { return nil }
		run(t, other.options())
		expectAfter(t, shortTimeout, &other.tries, 1)
	})
}

func TestSuspendedSenderLeavesBacklogToHealthyOne(t *testing.T) {
	url := postgrestest.Database(t)
	t.Parallel()
	open := func(o delivery.Options) *sender {
		db, err := sql.Open("pgx", url)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		return newSender(t, postgres.NewSQL(db), o)
	}
	alone := open(delivery.Options{Poll: 10 * time.Millisecond}) // so that it would be the first to claim
	alone.enqueue(t, shard0, 1)
	began := time.Now()
	run(t, alone.options())
	alone.log.await(t, unpublishedWarning) // logged when the suspension begins

	before := alone.tries.Load()
	alone.enqueue(t, shard0, 500)
	peer := newSubscriber(t, options(shard0))
	peer.connect(t, run(t, open(delivery.Options{}).options()))
	p2ptest.Poll(t, "the backlog", func() bool { return peer.received.Load() == 501 })

	// The test runs in real time, so on a busy machine it lasts long enough for probes. One more claim may have been
	// under way.
	claims := 1 + int64(time.Since(began)/(10*time.Second))
	if got := alone.tries.Load() - before; got > claims*delivery.DefaultBatch {
		t.Errorf("the sender without peers took %d messages, want at most %d claims", got, claims)
	}
}
