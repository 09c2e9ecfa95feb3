package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// sleepStage returns a stage that sleeps for d, or until its context ends.
func sleepStage(d time.Duration) Stage {
	return func(ctx context.Context, _ *message.Envelope) error { return pause(ctx, d, nil) }
}

func hangs(ctx context.Context, _ *message.Envelope) error {
	<-ctx.Done()
	return ctx.Err()
}

// startWithAsyncStore starts a relay whose store works like an archive: it has a bounded queue, and calls Stored on a
// goroutine of its own. stop ends the relay and the store.
func startWithAsyncStore(t *testing.T, o Options, queued int, delay time.Duration) (n *node, stop func()) {
	queue := make(chan *message.Envelope, queued)
	o.Store = func(ctx context.Context, env *message.Envelope) error {
		select {
		case queue <- env:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	n = start(t, o)
	var storing sync.WaitGroup
	storing.Go(func() {
		time.Sleep(delay)
		for env := range queue {
			n.Stored(context.Background(), env, nil)
		}
	})
	stop = sync.OnceFunc(func() {
		_ = n.Close()
		close(queue)
		storing.Wait()
	})
	t.Cleanup(stop)
	return n, stop
}

func (n *node) expectDelivered(want uint64) {
	n.t.Helper()
	if s := n.stats(topicA); s.Delivered != want {
		n.t.Errorf("delivered %d of %d: %+v", s.Delivered, want, s)
	}
}

func TestStageRepliesFromAsyncStore(t *testing.T) {
	const requestSize = 8
	for name, c := range map[string]struct{ requests, replies, replySize, queue int }{
		"to a burst":  {requests: 300, replies: 1, replySize: 16, queue: 64},
		"with a file": {requests: 1, replies: 400, replySize: 100_000},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				var b *node
				sent := 0
				reply := func(ctx context.Context, env *message.Envelope) error {
					if len(env.Decoded().Payload) != requestSize {
						return nil
					}
					time.Sleep(time.Millisecond)
					for range c.replies {
						sent++
						if _, err := b.Publish(ctx, topicA, sample(sent, c.replySize)); err != nil {
							t.Error(err)
							return err
						}
					}
					return nil
				}
				b, _ = startWithAsyncStore(t, Options{Subscription: c.queue, Stages: []Stage{reply}}, 16, 0)
				a := start(t, Options{})
				connect(t, a, b)
				a.burst(0, c.requests, requestSize)
				expectNoLoss(t, c.requests+c.requests*c.replies, a, b)
			})
		})
	}
}

// A stage called from a store's goroutine publishes to a second relay, and passes on its context. That cannot deadlock,
// so the calls must wait for room in the second relay's queue instead of overfilling it.
func TestStageBridgesRelaysFromAsyncStore(t *testing.T) {
	const messages, queue = 100, 16
	for name, c := range map[string]struct{ ownGoroutine, submit bool }{
		"in the stage":         {},
		"from goroutines":      {ownGoroutine: true},
		"to a peerless Submit": {submit: true},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				// The burst takes longer than deadlockTimeout, although the handler makes progress.
				to := start(t, Options{AllowNoPeers: true, Subscription: queue, Stages: []Stage{sleepStage(30 * time.Millisecond)}})
				send := func(ctx context.Context, env *message.Envelope) {
					if c.submit {
						_, _ = to.Submit(ctx, to.Wrap(topicA, env.Bytes())) // ErrNoPeers, but it is delivered
					} else if _, err := to.PublishBytes(ctx, topicA, env.Bytes()); err != nil {
						t.Error(err)
					}
				}
				bridge := func(ctx context.Context, env *message.Envelope) error {
					if c.ownGoroutine {
						go send(ctx, env)
					} else {
						send(ctx, env)
					}
					return nil
				}
				from, _ := startWithAsyncStore(t, Options{AllowNoPeers: true, Stages: []Stage{bridge}}, queue, 0)
				from.burst(0, messages, 8)
				time.Sleep(time.Minute)
				to.expectDelivered(messages)
			})
		})
	}
}

// A stage publishes replies into the full queue of the topic's handler, which is itself waiting for the stage. Publish
// must detect that deadlock before its context times out, and must not wait again for each later reply.
func TestStageRepliesFromAsyncStoreWithTimeout(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const requests, requestSize, timeout = 200, 8, 500 * time.Millisecond
		var n *node
		sent := 0
		reply := func(ctx context.Context, env *message.Envelope) error {
			time.Sleep(time.Millisecond)
			if len(env.Decoded().Payload) != requestSize {
				return nil
			}
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			sent++
			_, err := n.Publish(ctx, topicA, sample(sent, 2*requestSize))
			return errors.Join(err, ctx.Err())
		}
		n, _ = startWithAsyncStore(t, Options{AllowNoPeers: true, Subscription: 64, Stages: []Stage{reply}}, 16, 0)
		began := time.Now()
		n.burst(0, requests, requestSize)
		n.deliveries.wait(t, "asks and replies", 2*requests)
		if took := time.Since(began); took > 4*timeout {
			t.Errorf("the burst took %v", took)
		}
		synctest.Wait()
		n.expectDelivered(2 * requests)
	})
}

func TestStageThatHangsIsCancelled(t *testing.T) {
	for name, store := range map[string]bool{"without a store": false, "with a store that answers at once": true} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				var n *node
				o := Options{AllowNoPeers: true, Stages: []Stage{sleepStage(time.Minute)}}
				if store {
					o.Store = func(ctx context.Context, env *message.Envelope) error {
						n.Stored(ctx, env, nil)
						return nil
					}
				}
				n = start(t, o)
				n.publish(topicA, sample(0, 8))
				if err := errors.Join(n.Leave(topicA), n.Join(topicA)); err != nil {
					t.Fatal(err)
				}
				n.expectDelivered(1) // Leave has waited
				n.publish(topicA, sample(1, 8))
				began := time.Now()
				n.closeAndCheck()
				if took := time.Since(began); took != hungStageTimeout {
					t.Errorf("Close took %v, want %v", took, hungStageTimeout)
				}
			})
		})
	}
}

func TestStageThatIsSlowFinishes(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{AllowNoPeers: true, Stages: []Stage{sleepStage(4 * time.Second)}})
		n.burst(0, 10, 8)
		n.closeAndCheck()
		n.expectDelivered(10)
	})
}

func TestStageWaitsForStalledStoreAtClose(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, stop := startWithAsyncStore(t, Options{AllowNoPeers: true}, 1, 4*hungStageTimeout)
		n.burst(0, 10, 8)
		stop()
		n.expectDelivered(10)
	})
}

func TestStageJoinsWhileTopicIsLeft(t *testing.T) {
	for name, c := range map[string]struct {
		stop func(*Relay) error
		want error
	}{
		"Leave": {func(r *Relay) error { return r.Leave(topicA) }, nil},
		"Close": {(*Relay).Close, ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				var n *node
				n = start(t, Options{AllowNoPeers: true, Stages: []Stage{func(ctx context.Context, env *message.Envelope) error {
					time.Sleep(time.Second)
					if err := n.Join(fmt.Sprintf("%x", env.Decoded().Payload)); !errors.Is(err, c.want) {
						t.Errorf("join: got %v, want %v", err, c.want)
					}
					if _, err := n.Publish(ctx, topicA, sample(-1, 8)); !errors.Is(err, ErrNotJoined) {
						t.Errorf("publish: got %v, want ErrNotJoined", err)
					}
					return nil
				}}})
				n.burst(0, 3, 8)
				if err := c.stop(n.Relay); err != nil {
					t.Error(err)
				}
				n.expectDelivered(3)
			})
		})
	}
}

// CheckSharing detects a write to the payload of the node's own message, although the payload aliases the encoding.
func TestStageWritesToOwnMessage(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		write := func(_ context.Context, env *message.Envelope) error {
			env.Decoded().Payload[0]++
			return nil
		}
		n := start(t, Options{Path: PathZerocopy, AllowNoPeers: true, CheckSharing: true, Stages: []Stage{write}})
		n.publish(topicA, sample(0, 8))
		n.closeAndCheck()
		if err := n.SharingError(); !errors.Is(err, ErrModified) {
			t.Errorf("got %v, want ErrModified", err)
		}
	})
}
