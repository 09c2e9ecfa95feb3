package p2p

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// A peer of an earlier release does not send its topics, and has 10 times Options.Refusals messages on an unwanted
// topic. A sweep compares one time window after another. It must fetch all messages of the shared topic, whichever side
// initiates, and then stop fetching the unwanted ones.
func TestSweep(t *testing.T) {
	const messages, every = 2000, 20
	for by := range sides {
		t.Run(fmt.Sprint(by), func(t *testing.T) {
			var stores [sides]*memStore
			mine, old := newStore().join("both"), newStore()
			for i := range messages {
				if old.put(numberedOn("other", i)); i%every == 0 {
					old.put(numberedOn("both", i))
				}
			}
			stores[by], stores[1-by] = mine, old
			p := newPair(t, stores[Began], stores[Answered], Options{Refusals: messages / 10, Batch: 8})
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

// An old message that this side gets after a sweep reaches the peer.
func TestSweepBeginsAgain(t *testing.T) {
	mine, old := newStore().join("both"), newStore().fill("other", 0, 100)
	p := newPair(t, mine, old, Options{Refusals: 20, Batch: 1})
	for i := range 2 {
		for p.sync().More {
		}
		if got := old.count("both"); got != i {
			t.Errorf("the peer has %d messages, want %d", got, i)
		}
		mine.put(numberedOn("both", i))
	}
}

// A peer of an earlier release cannot report that it has lost messages. So after a reconnect, all are compared.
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

// A peer that does not send its topics is offered only messages on the topics of Store.Shown. If it already holds many
// messages on a hidden topic, those must not stall the sync.
func TestShown(t *testing.T) {
	for _, held := range []int{0, 3000} {
		mine := newStore().join("both", "hidden").fill("hidden", 0, 3000).fill("both", 4000, 4005)
		old := newStore().fill("hidden", 0, held).fill("both", 4005, 4010)
		p := newPair(t, mine, old, Options{Ask: 100})
		p.syncers[Began].store.Shown = func(peer.ID) []string { return []string{"both"} }
		p.sync()
		if r := p.sync(); r.More || mine.count("both") != 10 || old.count("both") != 10 || old.count("hidden") != held {
			t.Errorf("the peer held %d hidden messages: %+v, and now has %d messages", held, r, len(old.keys()))
		}
	}
}
