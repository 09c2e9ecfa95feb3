package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/p2p/wire"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
)

func TestMemoryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fullPage = 15 << 20
		m := newMemoryBudget(128 << 20)
		var held []*reservation
		reserve := func(p peer.ID, bytes int64) bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r := &reservation{memory: m, peer: p}
			held = append(held, r)
			return r.resize(ctx, bytes) == nil
		}
		if !reserve("a", fullPage) || reserve("a", fullPage) || !reserve("a", 512<<10) ||
			reserve("a", 1) || !reserve("a", 0) {
			t.Error("want one page of each kind for a peer")
		}
		for _, p := range []peer.ID{"b", "c", "d", "e", "f", "g"} {
			if !reserve(p, fullPage) {
				t.Errorf("peer %s got no memory", string(p))
			}
		}
		if reserve("h", fullPage) || !reserve("h", 1000) {
			t.Error("want no eighth full page, but a small one")
		}
		first := held[0]
		time.AfterFunc(time.Millisecond, first.release)
		if !reserve("a", fullPage) {
			t.Error("a waiting page did not get the released memory")
		}
		for _, r := range held[1:] {
			r.release()
		}
		if len(m.small.turns)+len(m.large.turns) != 0 || !reserve("h", 1<<30) {
			t.Error("memory or turns were not given back, or a page above the pool's size never runs")
		}
	})
}

// A page keeps its memory reserved while its peer does not read it. A request for another large page then gets status
// 503, but pages without message data are still served.
func TestUnreadPageHoldsItsMemory(t *testing.T) {
	t.Parallel()
	f := start(t, rows(20, 100_000), Options{Memory: 3 << 20, timeout: time.Hour})
	large := forward.Varint(2, 1)
	unread := wiretest.Open(t, p2ptest.Host(t), f.host, Protocol)
	wiretest.Send(t, unread, large.Frame())
	if _, err := io.ReadFull(unread, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	var answer bytes.Buffer
	conn := f.host.Network().ConnsToPeer(f.client.ID())
	if err := f.respond(ctx, wire.Request{Conn: conn[0], Body: large}, &answer); err != nil {
		t.Fatal(err)
	}
	_, n := binary.Uvarint(answer.Bytes())
	if code := wiretest.Parse(t, answer.Bytes()[n:]).Varint(t, 10); code != 503 {
		t.Errorf("a second large page: status %d", code)
	}
	if got, _ := f.page(t, forward); len(got) != 20 {
		t.Errorf("hashes: got %v", got)
	}

	_ = unread.Reset()
	if got, _ := f.page(t, large); len(got) != 20 {
		t.Errorf("after the reset: got %v", got)
	}
}

func TestOneScanForEachPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemoryBudget(1 << 20)
		scan := func(p peer.ID) (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return (&reservation{memory: m, peer: p}).beginSearch(ctx)
		}
		end, _ := scan("a")
		if _, err := scan("a"); err == nil {
			t.Error("a peer runs two scans at once")
		}
		if _, err := scan("b"); err != nil {
			t.Errorf("another peer: %v", err)
		}
		end()
		if _, err := scan("a"); err != nil {
			t.Errorf("after the first: %v", err)
		}
	})
}
