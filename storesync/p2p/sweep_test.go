package p2p

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// If a peer does not send its topics, its messages on topics that this side lacks are fetched and refused. Here they
// far exceed Options.Refusals, which forces a sweep: syncing one time window after another. The sweep must fetch all
// wanted messages, whichever side initiates, and must not refetch the refused ones afterwards.
func TestSweep(t *testing.T) {
	const messages, every = 2000, 20
	for by := range numSides {
		t.Run(fmt.Sprint(by), func(t *testing.T) {
			var stores [numSides]*memStore
			mine, old := newStore().join("both"), newStore()
			for i := range messages {
				if old.put(numberedOn("other", i)); i%every == 0 {
					old.put(numberedOn("both", i))
				}
			}
			stores[by], stores[1-by] = mine, old
			p := newPair(t, stores[Began], stores[Answered], Options{Refusals: messages / 10, batch: 8})
			sweep := func() {
				t.Helper()
				for sessions := 0; p.sync().More; sessions++ {
					if sessions == 40 {
						t.Fatalf("no end after %d sessions, with %d messages", sessions, mine.count("both"))
					}
				}
			}
			sweep()
			fetched := p.syncers[by].Stats().Received
			if got := mine.count("both"); got != messages/every || len(mine.keys()) != got || fetched > 3*messages/2 {
				t.Errorf("%d of %d messages came, %d are stored, %d were fetched", got, messages/every, len(mine.keys()), fetched)
			}
			for range 3 {
				sweep()
			}
			if again := p.syncers[by].Stats().Received - fetched; again > 0 {
				t.Errorf("%d were fetched again", again)
			}

			// A responder cannot widen the compared range, so the initiator has to restart.
			if by == Answered {
				p.restart(Began, old)
			}
			mine.join("both", "other")
			p.syncers[by].Reconsider()
			sweep()
			expectSame(t, mine, old)
		})
	}
}

// A message with an old timestamp still reaches the peer if it is stored after a sweep has finished.
func TestOldMessageStoredAfterSweepIsSynced(t *testing.T) {
	mine, old := newStore().join("both"), newStore().fill("other", 0, 100)
	p := newPair(t, mine, old, Options{Refusals: 20, batch: 1})
	for i := range 2 {
		for p.sync().More {
		}
		if got := old.count("both"); got != i {
			t.Errorf("the peer has %d messages, want %d", got, i)
		}
		mine.put(numberedOn("both", i))
	}
}

// A peer that speaks only protocol ID cannot report data loss, so a session after a reconnect compares all messages.
func TestEarlierReleaseIsRefilled(t *testing.T) {
	sa, sb := storeOf(0, 10).join(topic), storeOf(0, 10).fill("other", 0, 3)
	a, b := start(t, sa, Options{Range: 1}), start(t, sb, Options{})
	a.sync(t, b)
	if r := a.sync(t, b); r.Need > 0 {
		t.Fatalf("%+v, want the refused messages left out", r)
	}
	sb.drop(4)
	if err := a.host.Network().ClosePeer(b.host.ID()); err != nil {
		t.Fatal(err)
	}
	if a.host.Network().Connectedness(b.host.ID()) == network.Connected {
		t.Fatal("still connected")
	}
	p2ptest.Connect(t, a.host, b.host)
	if r := a.sync(t, b); r.Served != 1 {
		t.Errorf("%+v, want the lost message served", r)
	}
}

// Store.Shown limits the topics that are offered to a peer that does not send its own. The sync must finish even if
// that peer already holds many messages on a topic that Shown hides.
func TestShownLimitsOfferedTopics(t *testing.T) {
	for _, held := range []int{0, 3000} {
		mine := newStore().join("both", "hidden").fill("hidden", 0, 3000).fill("both", 4000, 4005)
		old := newStore().fill("hidden", 0, held).fill("both", 4005, 4010)
		p := newPair(t, mine, old, Options{ask: 100})
		p.syncers[Began].store.Shown = func(peer.ID) []string { return []string{"both"} }
		p.sync()
		if r := p.sync(); r.More || mine.count("both") != 10 || old.count("both") != 10 || old.count("hidden") != held {
			t.Errorf("the peer held %d hidden messages: %+v, and now has %d messages", held, r, len(old.keys()))
		}
	}
}
