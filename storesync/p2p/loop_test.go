package p2p

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// The loop starts a round of sessions every Interval, give or take jitter. Until a round has succeeded, it waits at
// most maxStartupInterval.
func TestLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := pipeSyncer(t, newStore(), Options{Interval: time.Minute, rand: rand.New(rand.NewPCG(1, 1))})
		ctx, cancel := context.WithCancel(t.Context())
		var waits []time.Duration
		last := time.Now()
		s.loop(ctx, func(context.Context) bool {
			waits = append(waits, time.Since(last))
			last = time.Now()
			if len(waits) == 20 {
				cancel()
			}
			return len(waits) > 2
		})
		different := make(map[time.Duration]bool)
		for i, wait := range waits {
			if i < 3 && wait != maxStartupInterval {
				t.Errorf("wait %d: %v, want %v until a session has worked", i, wait, maxStartupInterval)
			}
			if i >= 3 && (wait < 48*time.Second || wait >= 72*time.Second) {
				t.Errorf("wait %d: %v, want a minute, give or take a fifth", i, wait)
			}
			different[wait] = true
		}
		if len(waits) != 20 || len(different) < 10 {
			t.Errorf("%d waits, %d different", len(waits), len(different))
		}
	})
}

// Without an Interval, the loop begins no session.
func TestLoopBeginsNoSessionWithoutInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := pipeSyncer(t, newStore(), Options{})
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		s.loop(ctx, func(context.Context) bool { t.Error("a session is begun"); return true })
	})
}

// Run begins sessions by itself until it has fetched all messages, and skips a shunned (banned) peer.
func TestRunSyncs(t *testing.T) {
	b, h := start(t, storeOf(0, 50), Options{}), newHostile(t)
	seen, asked := make(chan struct{}, 100), make(chan struct{}, 1000)
	s := newStore()
	s.accept = func(*message.Envelope) (bool, error) { seen <- struct{}{}; return true, nil }
	a := start(t, s, Options{
		Interval: 50 * time.Millisecond, ask: 20,
		Peers: func() []peer.ID {
			asked <- struct{}{}
			return []peer.ID{b.host.ID(), h.host.ID()}
		},
	})
	a.roster.shun(h.host.ID())
	p2ptest.Connect(t, a.host, b.host)
	for range 50 {
		select {
		case <-seen:
		case <-p2ptest.Deadline(t).Done():
			t.Fatal("not all messages came")
		}
	}
	for len(asked) > 0 {
		<-asked
	}
	<-asked // Run is choosing a peer again, so the sessions that fetched the messages are over
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	expectSame(t, a.memStore, b.memStore)
	if got := a.Stats().Sessions[Began]; got[Partial] != 2 || got[Completed] == 0 {
		t.Errorf("sessions %v", got)
	}
	// choosePeer repeats the last peer only if no other is eligible.
	if next, _ := a.choosePeer(b.host.ID(), nil); next != b.host.ID() {
		t.Errorf("chose %v, want the peer that is not shunned", next)
	}
}

// A round alternates between peers, so a slow peer that always has more messages cannot starve the others. The round
// ends once no peer has further messages that the store accepts.
func TestRoundAlternatesBetweenPeers(t *testing.T) {
	a := start(t, newStore(), Options{ask: 1, batch: 1})
	slow, other, invalid := start(t, storeOf(0, 30), Options{}), start(t, storeOf(100, 103), Options{}), start(t, storeOf(200, 203), Options{})
	for _, n := range []*node{slow, other, invalid} {
		p2ptest.Connect(t, a.host, n.host)
	}
	peers := []peer.ID{slow.host.ID(), other.host.ID()}
	a.opts.Peers = func() []peer.ID {
		waitSessions(t, slow)
		waitSessions(t, other)
		return peers
	}
	if !a.runRound(p2ptest.Deadline(t)) || missing(a.memStore, other.memStore) != 0 ||
		len(a.accepted()) < maxSessionsPerRound-1 {
		t.Errorf("in one row %d came, and %d of the other peer did not", len(a.accepted()), missing(a.memStore, other.memStore))
	}
	before := a.Stats().Sessions[Began]
	a.accept = func(*message.Envelope) (bool, error) { return false, ErrRefused }
	peers = []peer.ID{invalid.host.ID()}
	a.runRound(p2ptest.Deadline(t))
	if got := a.Stats().Sessions[Began]; got[Partial] != before[Partial]+1 {
		t.Errorf("sessions %v after %v, want one more: nothing was taken", got, before)
	}
}

// Without Options.Peers, the candidates for a session are the connected peers that speak the protocol.
func TestCandidates(t *testing.T) {
	a, b, other := start(t, newStore(), Options{}), start(t, newStore(), Options{}), p2ptest.Host(t)
	p2ptest.Connect(t, a.host, other)
	a.sync(t, b) // afterwards a knows b's protocols
	if got := a.candidates(); len(got) != 1 || got[0] != b.host.ID() {
		t.Errorf("candidates %v, want %v", got, b.host.ID())
	}
}

func TestLifecycle(t *testing.T) {
	h := p2ptest.Host(t)
	t.Run("close before run", func(t *testing.T) {
		s := newSyncer(t, h, newStore(), Options{})
		if err := errors.Join(s.Close(), s.Close()); err != nil {
			t.Error(err)
		}
		if err := s.Run(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("run: %v", err)
		}
		if _, err := s.Sync(t.Context(), "peer"); !errors.Is(err, ErrClosed) {
			t.Errorf("sync: %v", err)
		}
	})
	t.Run("context ends", func(t *testing.T) {
		s := newSyncer(t, h, newStore(), Options{})
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-s.Ready(); cancel() }()
		if err := s.Run(ctx); err != nil {
			t.Errorf("run: %v", err)
		}
		if err := s.Run(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("second run: %v", err)
		}
	})
	t.Run("close during a session", func(t *testing.T) {
		a, far := start(t, newStore(), Options{}), newHostile(t)
		w, _ := far.open(a)
		greet(t, w)
		ended := make(chan error, 1)
		go func() { ended <- a.Close() }()
		if _, _, err := w.read(10); err == nil {
			t.Error("the session went on")
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if s := a.Stats(); s.Running != 0 || s.Sessions[Answered][Failed] != 1 {
			t.Errorf("stats %+v", s)
		}
	})
}

func TestOptionsValidate(t *testing.T) {
	if err := (Options{}).Validate(); err != nil {
		t.Errorf("zero options: %v", err)
	}
	_, err := New(nil, Store{}, Options{
		PeerRate: -1, Refusals: -2, Interval: -time.Second, StepTime: -1,
		Format: message.Format{Hash: 9},
	})
	for _, want := range []string{
		"host is nil", "Snapshot", "PeerRate -1", "Refusals -2", "Interval -1s", "StepTime -1ns", "unknown hash",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no word of %q in:\n%v", want, err)
		}
	}
	for side := range numSides {
		for outcome := range numOutcomes {
			if strings.Contains(side.String()+outcome.String(), "(") {
				t.Errorf("%v %v has no name", side, outcome)
			}
		}
	}
}
