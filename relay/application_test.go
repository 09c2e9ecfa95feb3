package relay

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// runApplication returns a function that closes the relay and waits until the application has finished.
func (n *node) runApplication() (finish func()) {
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = n.RunApplication(ctx) })
	return func() {
		_ = n.Close()
		cancel()
		running.Wait()
	}
}

func (n *node) receiveMany(messages int) {
	n.t.Helper()
	for _, data := range samples(n.t, 0, messages, 8) {
		if err := n.Receive(n.t.Context(), n.Wrap(topicA, data)); err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestSendersWaitForSlowApplication(t *testing.T) {
	const messages, queue = 300, 32
	for name, send := range map[string]func(*node){
		"Receive": func(n *node) { n.receiveMany(messages) },
		"Publish": func(n *node) {
			for i := range messages {
				n.publish(topicA, sample(i, 8))
				time.Sleep(time.Millisecond)
			}
		},
	} {
		t.Run(name+" and a slow stage", func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				// The store's queue alone could overflow the application's.
				o := Options{AllowNoPeers: true, Subscription: queue, Application: []Stage{sleepStage(500 * time.Millisecond)}}
				n, stop := startWithAsyncStore(t, o, 4*queue, time.Millisecond)
				finish := n.runApplication()
				send(n)
				stop()
				finish()
				n.expectDelivered(messages)
			})
		})
		t.Run(name+" and a hung stage", func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				n := start(t, Options{AllowNoPeers: true, Subscription: queue, Application: []Stage{hangs}})
				defer n.runApplication()()
				began := time.Now()
				send(n)
				if took := time.Since(began); took > defaultStallTimeout {
					t.Errorf("the source was held up for %v", took)
				}
			})
		})
	}
}

func TestApplicationQueueIsBoundedByMemory(t *testing.T) {
	for size, want := range map[int]int{100: 16384, message.DefaultMaxSize / 2: 2034, message.DefaultMaxSize: 1024} {
		q := newApplicationQueue(Options{})
		m := stagedMessage{env: message.Wrap(counters.Set{}, message.Format{}, topicA, make([]byte, size))}
		held := 0
		for q.add(m) {
			held++
		}
		if held != want {
			t.Errorf("it holds %d messages of %d bytes, want %d", held, size, want)
		}
	}
}

func TestApplicationThatHangsSlowsNoPublisher(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{AllowNoPeers: true, Application: []Stage{hangs}})
		defer n.runApplication()()
		n.burst(0, 2, 8)
		time.Sleep(defaultStallTimeout)
		began := time.Now()
		n.burst(2, DefaultSubscription, 8)
		if took := time.Since(began); took > 0 {
			t.Errorf("Publish was held up for %v", took)
		}
	})
}
