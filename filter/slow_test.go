package filter

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// subscribeSlow subscribes a client whose Handle blocks for firstDelay once, and then for laterDelay.
func subscribeSlow(t *testing.T, h host.Host, s server, firstDelay, laterDelay time.Duration) *Client {
	t.Helper()
	var calls atomic.Int64
	c, err := NewClient(h, ClientOptions{Handle: func(peer.ID, *message.Envelope) {
		pause := laterDelay
		if calls.Add(1) == 1 {
			pause = firstDelay
		}
		select {
		case <-time.After(pause):
		case <-t.Context().Done():
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	run(t, c)
	p2ptest.Connect(t, h, s.host)
	if err := c.Subscribe(t.Context(), s.host.ID(), topicA, content); err != nil {
		t.Fatal(err)
	}
	return c
}

// The burst exceeds the stream's flow-control window, so a write blocks for longer than the 10 s timeout of requests.
func TestBurstReachesSlowClient(t *testing.T) {
	for name, c := range map[string]struct{ firstDelay, laterDelay time.Duration }{
		"busy":   {laterDelay: 500 * time.Millisecond},
		"paused": {firstDelay: 100 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				const burst = 200
				s := newServer(t, Options{})
				client := subscribeSlow(t, p2ptest.Host(t), s, c.firstDelay, c.laterDelay)
				for i := range burst {
					s.matchAndPush(t, newMessage(t, topicA, i, 4000))
				}
				time.Sleep(2 * time.Minute)
				if got := client.Stats().Delivered; got != burst {
					t.Errorf("%d of %d messages arrived: %+v", got, burst, s.Stats())
				}
			})
		})
	}
}

// One call of Handle hangs. When a write has timed out, the remaining pushes arrive in another stream.
func TestStalledStreamIsReplaced(t *testing.T) {
	for name, c := range map[string]struct{ timeout, writeTimeout time.Duration }{
		"default":        {0, 5 * time.Minute},
		"Timeout is set": {10 * time.Second, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				const burst, inWindow = 20, 2 // inWindow pushes fit in the stream's flow-control window
				s := newServer(t, Options{Timeout: c.timeout, TTL: time.Hour})
				client := subscribeSlow(t, p2ptest.Host(t), s, time.Hour, 0)
				for i := range burst {
					s.matchAndPush(t, newMessage(t, topicA, i, 100_000))
				}
				time.Sleep(c.writeTimeout * 9 / 10)
				if got := s.Stats(); got.Dropped[DropWrite] != 0 {
					t.Errorf("before the timeout: %+v", got)
				}
				time.Sleep(c.writeTimeout / 5)
				if got := s.Stats(); got.Dropped[DropWrite] != 1 || client.Stats().Delivered < burst-inWindow-1 {
					t.Errorf("after the timeout, %d of %d messages arrived: %+v", client.Stats().Delivered, burst, got)
				}
			})
		})
	}
}

// The client never reads and each push exceeds the stream's flow-control window, so every write blocks. This imitates
// a dead client whose connection stays open, as can happen with mplex, a multiplexer without pings.
func TestTimeoutBoundsRemovalOfDeadClient(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		s := newServer(t, Options{Timeout: time.Second, Unreachable: 5 * time.Second})
		subscribeMock(t, mockPeer(t, func(network.Stream) {}), s, topicA, content)
		large := message.Format{Limits: message.Limits{MaxSize: 1 << 20}}
		for i := range 9 {
			m := &pb.WakuMessage{Payload: make([]byte, 300_000+i), ContentTopic: content}
			env, err := message.Seal(counters.Set{}, large, topicA, m, siteTest)
			if err != nil {
				t.Fatal(err)
			}
			s.matchAndPush(t, env)
			time.Sleep(time.Second)
		}
		if got := s.Stats(); got.Removed[RemoveUnreachable] != 1 {
			t.Errorf("the client was not removed: %+v", got)
		}
	})
}

// A blocked write ends when the subscription expires or the server closes. In between, the client reconnects with the
// same peer ID while its old connection is still open.
func TestStalledClientExpiresAndReturns(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const burst = 10
		s := newServer(t, Options{TTL: time.Minute})
		stalled := mockPeer(t, func(network.Stream) {})
		subscribeMock(t, stalled, s, topicA, content)
		for i := range burst {
			s.matchAndPush(t, newMessage(t, topicA, i, 100_000))
		}
		time.Sleep(2 * time.Minute)
		if got := s.Stats(); got.Removed[RemoveExpired] != 1 || got.Pushed+got.Dropped[DropRemoved] != burst {
			t.Fatalf("after the TTL: %+v", got)
		}

		returned := p2ptest.Host(t, libp2p.Identity(stalled.Peerstore().PrivKey(stalled.ID())))
		client := subscribeSlow(t, returned, s, time.Hour, 0)
		time.Sleep(time.Second)
		for i := range burst {
			s.matchAndPush(t, newMessage(t, topicA, burst+i, 100_000))
		}
		time.Sleep(time.Second)
		if client.Stats().Delivered == 0 {
			t.Errorf("nothing arrived after the return: %+v", s.Stats())
		}

		closing := time.Now()
		if err := s.Close(); err != nil || time.Since(closing) > time.Second {
			t.Errorf("Close took %v: %v", time.Since(closing), err)
		}
	})
}
