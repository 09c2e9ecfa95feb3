package p2p

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/message"
)

func expectStatus(t *testing.T, l *ledger, p peer.ID, h message.Hash, want status) {
	t.Helper()
	if got := l.status(peerCopy{p, h}); got != want {
		t.Errorf("message %x of %s: status %d, want %d", h[:1], p, got, want)
	}
}

// A claim reserves a message for the session that asked for it. Until the message arrives, only that session can
// release the claim. Afterwards the claim lasts until the store reports a result, which calls ledger.removeClaim.
func TestClaims(t *testing.T) {
	l := newLedger(Options{}.withDefaults())
	owner, other := new(Report), new(Report)
	first, second := message.Hash{1}, message.Hash{2}
	for _, h := range []message.Hash{first, second} {
		if _, ok := l.claim(t.Context(), peerCopy{"a", h}, owner, false); !ok {
			t.Fatal("nothing can be claimed")
		}
	}
	if l.removeClaim(first) != nil { // the same message came by gossip, and was stored
		t.Error("a claim was settled before the message came")
	}
	l.markReceived(first)
	l.release(other, []message.Hash{first, second})
	expectStatus(t, l, "b", first, pending)
	expectStatus(t, l, "b", second, pending)
	l.release(owner, []message.Hash{first, second})
	expectStatus(t, l, "b", first, pending)
	expectStatus(t, l, "b", second, wanted)
	if l.removeClaim(first) == nil {
		t.Error("an accepted message was not settled")
	}
	expectStatus(t, l, "b", first, wanted)
	if len(l.pendingSlots) != 0 {
		t.Errorf("%d claims are left", len(l.pendingSlots))
	}
}

// The ledger tracks at most Options.Refusals refused or failed messages per peer. At that limit it adds no entries, but
// still updates the existing ones.
func TestRefusalsAreBounded(t *testing.T) {
	l := newLedger(Options{Refusals: 2}.withDefaults())
	for i := range byte(4) {
		l.record(peerCopy{"a", message.Hash{i}}, refusal{permanent: i == 0})
	}
	if n := len(l.refusalsOf("a").copies); n != 2 {
		t.Errorf("%d refusals are remembered, want 2", n)
	}
	expectStatus(t, l, "a", message.Hash{0}, refused)
	expectStatus(t, l, "a", message.Hash{1}, wanted)
	for range maxFailures {
		l.recordFailure(peerCopy{"a", message.Hash{1}})
	}
	expectStatus(t, l, "a", message.Hash{1}, suspended)
	expectStatus(t, l, "a", message.Hash{9}, suspended)
	expectStatus(t, l, "b", message.Hash{0}, wanted)
}
