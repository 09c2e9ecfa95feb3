package wire

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestLimiter(t *testing.T) {
	l, start := NewLimiter(0, 0), time.Now()
	allowed := func(p peer.ID, after time.Duration) (n int) {
		for range 1000 {
			if l.Allow(p, start.Add(after)) {
				n++
			}
		}
		return n
	}
	for _, tt := range []struct {
		peer  peer.ID
		after time.Duration
		want  int
	}{{"a", 0, 500}, {"b", 0, 500}, {"a", time.Second, 50}, {"a", time.Hour, 500}} {
		if got := allowed(tt.peer, tt.after); got != tt.want {
			t.Errorf("peer %s after %v: %d requests, want %d", string(tt.peer), tt.after, got, tt.want)
		}
	}

	// A flood of new peer IDs neither grows the table past its limit nor evicts the bucket of a peer that keeps asking.
	for i := range 3 * maxLimiterPeers {
		l.Allow(peer.ID(strconv.Itoa(i)), start.Add(time.Hour))
		if i%100 == 0 && l.Allow("a", start.Add(time.Hour)) {
			t.Fatalf("forgotten after %d other peers", i)
		}
	}
	if n := l.buckets.Len(); n != maxLimiterPeers {
		t.Errorf("%d buckets", n)
	}

	l = NewLimiter(-1, 0)
	if got := allowed("a", 0); got != 1000 {
		t.Errorf("without a limit: %d requests", got)
	}
}

func TestLimiterWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := NewLimiter(10, 5), time.Now()
		err := errors.Join(l.Wait(t.Context(), "a", 5), l.Wait(t.Context(), "b", 5), l.Wait(t.Context(), "a", 5), NewLimiter(-1, 0).Wait(t.Context(), "a", 1e6))
		if waited := time.Since(start); err != nil || waited != time.Second/2 {
			t.Errorf("waited %v, %v, want half a second for the second burst of one peer", waited, err)
		}
	})
}
