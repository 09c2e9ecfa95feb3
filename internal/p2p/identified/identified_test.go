package identified

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
)

func TestAwait(t *testing.T) {
	t.Parallel()
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	const late = "/test/late"
	// Adding a handler directly to the muxer does not notify identify, so its snapshot lacks the protocol.
	h.Mux().AddHandler(late, nil)
	advertised, err := advertisedProtocols(h)
	if err != nil || len(advertised) == 0 {
		t.Fatalf("identified protocols: %q, %v", advertised, err)
	}
	shortCtx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err = Await(shortCtx, h); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	if advertised, _ = advertisedProtocols(h); err == nil && !slices.Contains(advertised, late) {
		t.Fatalf("the wait ended while the response has only %q", advertised)
	}

	h.SetStreamHandler(late, func(s network.Stream) { _ = s.Reset() })
	if err := Await(t.Context(), h); err != nil {
		t.Fatal(err)
	}
	if advertised, _ = advertisedProtocols(h); !slices.Contains(advertised, late) {
		t.Errorf("the response has %q, want %s too", advertised, late)
	}
}
