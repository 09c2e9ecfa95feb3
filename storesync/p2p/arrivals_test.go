package p2p

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// A peer that connects gets catch-up sessions, on a schedule that depends on each session's result.
func TestConnectingPeerGetsCatchUpSessions(t *testing.T) {
	const second = time.Second
	for name, c := range map[string]struct {
		session func(a *arrivals) sessionResult
		want    []time.Duration // start of each session in the 5 minutes after the peer connects
	}{
		"again when the last missed messages have settled": {
			func(*arrivals) sessionResult {
				return sessionResult{syncedTo: time.Now().Add(-defaults.Settle).UnixNano()}
			},
			[]time.Duration{second, 21 * second},
		},
		"failures end": {
			func(*arrivals) sessionResult { return sessionResult{} },
			[]time.Duration{second, 2 * second, 4 * second, 8 * second, 16 * second, 32 * second},
		},
		"always more": {
			func(*arrivals) sessionResult { return sessionResult{more: true} },
			append(slices.Repeat([]time.Duration{second}, 10), 61*second, 121*second, 181*second, 241*second),
		},
		"connects again and again": {
			func(a *arrivals) sessionResult { a.add("peer"); return sessionResult{more: true} },
			append(slices.Repeat([]time.Duration{second}, 10), 61*second, 121*second, 181*second, 241*second),
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, began := newArrivals(defaults), time.Now()
				a.add("peer")
				var got []time.Duration
				for p, due, ok := a.next(); ok && due.Sub(began) < 5*time.Minute && len(got) < 100; p, due, ok = a.next() {
					time.Sleep(time.Until(due))
					got = append(got, time.Since(began).Round(second))
					a.recordAttempt(p, c.session(a))
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("sessions after %v, want %v", got, c.want)
				}
			})
		})
	}
}

// Each peer is chosen once before any peer is chosen again.
func TestPeersTakeTurns(t *testing.T) {
	peers := []peer.ID{"a", "b", "c", "d", "e", "f", "g", "h"}
	s := pipeSyncer(t, newStore(), Options{Peers: func() []peer.ID { return peers }})
	for range 3 {
		var chosen []peer.ID
		for range peers {
			p, _ := s.choosePeer("", nil)
			chosen = append(chosen, p)
		}
		if slices.Sort(chosen); !slices.Equal(chosen, peers) {
			t.Errorf("chose %q", chosen)
		}
	}
}

// One call of runRound sends all messages to an empty peer that never initiates a session, even if runRound first picks
// a peer with no topic in common.
func TestRoundSendsAllMessagesToEmptyPeer(t *testing.T) {
	a := start(t, storeOf(0, 50).join(topic), Options{})
	empty := start(t, newStore().join(topic), Options{ask: 10})
	p2ptest.Connect(t, a.host, empty.host)
	peers := []peer.ID{empty.host.ID()}
	for range 4 {
		other := start(t, newStore().join("other"), Options{})
		p2ptest.Connect(t, a.host, other.host)
		peers = append(peers, other.host.ID())
	}
	a.opts.Peers = func() []peer.ID { return peers }
	a.awaitingTurn = map[peer.ID]bool{peers[1]: true}
	a.runRound(p2ptest.Deadline(t))
	expectSame(t, a.memStore, empty.memStore)
}
