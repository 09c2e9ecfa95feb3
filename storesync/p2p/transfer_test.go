package p2p

import (
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

var farLink = slowlink.Link{Delay: 150 * time.Millisecond, BitsPerSecond: 50_000_000}

// startUnequal starts an initiator and a responder. The side given by empty starts without messages; the other gets the
// given number, with 100-byte payloads.
func startUnequal(t testing.TB, messages int, empty Side, answering Options) (began, answered *node) {
	stores := [numSides]*memStore{newStore(), newStore()}
	for i := range messages {
		m := numbered(i)
		m.Payload = fmt.Appendf(nil, "%100d", i)
		stores[1-empty].put(m)
	}
	return start(t, stores[Began], Options{}), start(t, stores[Answered], answering)
}

// A large transfer takes few round trips in either direction. Requests are pipelined, so fetching is fast even from a
// peer that takes only 64 ids per batch, as earlier releases did.
func TestRoundTrips(t *testing.T) {
	const messages, maxTrips = 4000, 14 // without pipelining, batches of 64 take 70 (fetch) or 130 (offer) trips
	for name, c := range map[string]struct {
		empty Side
		peer  Options
	}{"fetch": {Began, Options{}}, "offer": {Answered, Options{}}, "fetch in small batches": {Began, Options{batch: 64}}} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				p2ptest.NetworkOf(t).SetDefault(farLink)
				a, b := startUnequal(t, messages, c.empty, c.peer)
				p2ptest.Connect(t, a.host, b.host)
				began := time.Now()
				a.syncNoWait(t, b)
				if trips := time.Since(began) / (2 * farLink.Delay); trips > maxTrips {
					t.Errorf("%d round trips, want at most %d", int(trips), maxTrips)
				}
				expectSame(t, a.memStore, b.memStore)
			})
		})
	}
}

// A session succeeds even if either side's store needs several times StepTime to look up one batch.
func TestSlowStore(t *testing.T) {
	for _, empty := range []Side{Began, Answered} {
		for _, slow := range []Side{Began, Answered} {
			p2ptest.Simulate(t, func(t *testing.T) {
				stores := [numSides]*memStore{newStore(), newStore()}
				stores[1-empty].fill(topic, 0, 200)
				stores[slow].onQuery = func() { time.Sleep(500 * time.Millisecond) }
				a, b := start(t, stores[Began], Options{}), start(t, stores[Answered], Options{})
				p2ptest.Connect(t, a.host, b.host)
				if _, err := a.Sync(t.Context(), b.host.ID()); err != nil {
					t.Errorf("empty side %v, slow side %v: %v", empty, slow, err)
				}
				expectSame(t, a.memStore, b.memStore)
			})
		}
	}
}

// A store that needs several times StepTime to accept the messages in flight still gets each message once, in one
// session, and the peer does not time out.
func TestSlowAccept(t *testing.T) {
	const messages = 500
	for name, empty := range map[string]Side{"fetch": Began, "offer": Answered} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				a, b := startUnequal(t, messages, empty, Options{})
				slow := [numSides]*node{Began: a, Answered: b}[empty]
				slow.accept = func(*message.Envelope) (commit bool, err error) {
					time.Sleep(200 * time.Millisecond)
					return true, nil
				}
				p2ptest.Connect(t, a.host, b.host)
				if _, err := a.Sync(t.Context(), b.host.ID()); err != nil {
					t.Error(err)
				}
				expectSame(t, a.memStore, b.memStore)
				if accepted := len(slow.accepted()); accepted != messages {
					t.Errorf("%d calls of Accept, want %d", accepted, messages)
				}
			})
		})
	}
}

// A slow store lowers the limit on messages in flight. The lower limit must persist, or each later transfer would
// request too many messages, discard some and fetch them again. The limit grows when the store has recovered.
func TestSlowAcceptIsRemembered(t *testing.T) {
	const perRound, rounds = 300, 3
	for name, empty := range map[string]Side{"fetch": Began, "offer": Answered} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				a, b := startUnequal(t, 0, empty, Options{})
				slow, source := a, b
				if empty == Answered {
					slow, source = b, a
				}
				delay := 100 * time.Millisecond
				slow.accept = func(*message.Envelope) (commit bool, err error) {
					time.Sleep(delay)
					return true, nil
				}
				for round := range rounds {
					before := source.Stats().Served
					source.fill(topic, round*perRound, (round+1)*perRound)
					a.sync(t, b)
					if sent := source.Stats().Served - before; round == rounds-1 && sent != perRound {
						t.Errorf("in the last session the peer sent %d messages for %d", sent, perRound)
					}
				}
				shrunk := slow.inFlightLimit.get()
				delay = 0
				source.fill(topic, rounds*perRound, (rounds+1)*perRound)
				a.sync(t, b)
				expectSame(t, a.memStore, b.memStore)
				if got := slow.inFlightLimit.get(); got != shrunk+perRound {
					t.Errorf("%d quick messages raised the limit from %d to %d", perRound, shrunk, got)
				}
			})
		})
	}
}

// BenchmarkFarPeer measures a whole session over sockets and farLink. The goal is 2,000 messages a second.
func BenchmarkFarPeer(b *testing.B) {
	testutil.Slow(b)
	for name, empty := range map[string]Side{"fetch": Began, "offer": Answered} {
		b.Run(name, func(b *testing.B) {
			messages := defaults.ask
			for range b.N {
				b.StopTimer()
				began, answered := startUnequal(b, messages, empty, Options{})
				connectFar(b, began, answered)
				b.StartTimer()
				if r, err := began.Sync(b.Context(), answered.host.ID()); err != nil || r.Received+r.Served != messages {
					b.Fatalf("%+v: %v", r, err)
				}
			}
			b.ReportMetric(float64(b.N*messages)/b.Elapsed().Seconds(), "msgs/s")
		})
	}
}

func connectFar(b *testing.B, from, to *node) {
	l, err := manet.Listen(multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		b.Fatal(err)
	}
	var splicing sync.WaitGroup
	b.Cleanup(func() {
		_, _ = l.Close(), from.host.Close()
		splicing.Wait()
	})
	splicing.Go(func() {
		var near, other net.Conn
		near, err := l.Accept()
		if err == nil {
			other, err = manet.Dial(to.host.Addrs()[0])
		}
		if err != nil {
			b.Error(err)
			return
		}
		slowlink.Splice(near, other, slowlink.NewLine(farLink), slowlink.NewLine(farLink))
	})
	if err := from.host.Connect(b.Context(), peer.AddrInfo{ID: to.host.ID(), Addrs: []multiaddr.Multiaddr{l.Multiaddr()}}); err != nil {
		b.Fatal(err)
	}
}
