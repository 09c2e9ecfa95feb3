package relay

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// inbound is the stream on which a peer sends. gossipsub reads from it one message at a time,
// at the rate that the peer may send and when the node has room. Meanwhile the peer's messages
// wait at the peer.
type inbound struct {
	network.Stream
	relay   *Relay
	frames  *frames
	account *account // nil: PeerRateOff
	ctx     context.Context
	cancel  context.CancelFunc

	forgotten atomic.Bool // gossipsub has forgotten the subscriptions that came on this stream

	mu     sync.Mutex
	topics map[*tallies]bool // those of this node's that the peer has announced on this stream
	until  time.Time         // before which no message is read,
	relief <-chan struct{}   // unless this is closed
}

func (r *Relay) newInbound(stream network.Stream, a *account) *inbound {
	s := &inbound{Stream: stream, relay: r, account: a, topics: make(map[*tallies]bool)}
	s.frames = newFrames(stream, r.opts.MaxRPCSize, s.admit)
	if r.standIns != nil {
		from := stream.Conn().RemotePeer()
		skip := func(o *original) bool { return r.skipCopy(from, o) }
		s.frames.replace = func(field []byte) []byte { return r.standIns.replace(field, skip) }
	}
	s.ctx, s.cancel = context.WithCancel(r.ctx)
	return s
}

func (s *inbound) Read(b []byte) (int, error) { return s.frames.Read(b) }

// skipCopy counts a peer's copy of a delivered message as the tracer would, and reports whether it
// has. gossipsub would do nothing else with the copy: the promises of the message are fulfilled, and
// no network's score asks for deliveries in the mesh.
func (r *Relay) skipCopy(from peer.ID, o *original) bool {
	if !o.delivered.Load() {
		return false
	}
	t := r.joined(o.topic)
	if t == nil || !t.intake.begin() {
		return false
	}
	defer t.intake.end()
	t.received.Add(1)
	t.receivedBytes.Add(uint64(len(o.data)))
	t.duplicates.Add(1)
	r.observe(Received, siteOnRecv, from, &pubsubpb.Message{Topic: &o.topic, Data: o.data})
	return true
}

// Reset also ends a Read that waits.
func (s *inbound) Reset() error {
	s.cancel()
	return s.Stream.Reset()
}

func (s *inbound) setSubscribed(t *topic, is bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.topics[t.tallies] = is
}

func (s *inbound) subscribed(t *topic) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.topics[t.tallies] && !s.forgotten.Load()
}

// slow delays the next message by d more, or until relief is closed.
func (s *inbound) slow(d time.Duration, relief <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.until.Before(now) {
		s.until = now
	}
	s.until, s.relief = s.until.Add(d), relief
}

// admit blocks until gossipsub may read a field of size bytes.
func (s *inbound) admit(size int, message bool) error {
	if s.account != nil {
		if err := pause(s.ctx, s.account.charge(size, message), nil); err != nil {
			return err
		}
	}
	if !message {
		return nil
	}
	s.mu.Lock()
	until, relief := s.until, s.relief
	s.until = time.Time{}
	s.mu.Unlock()
	if !until.IsZero() {
		_ = pause(s.ctx, time.Until(until), relief)
	}
	s.relay.validating.wait(s.ctx)
	s.relay.unvalidated.wait(s.ctx)
	return s.ctx.Err()
}
