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
	// A protocol of which identify is not told is missing from its snapshot.
	h.Mux().AddHandler(late, nil)
	named, err := advertisedProtocols(h)
	if err != nil || len(named) == 0 {
		t.Fatalf("identified protocols: %q, %v", named, err)
	}
	brief, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err = Await(brief, h); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	if named, _ = advertisedProtocols(h); err == nil && !slices.Contains(named, late) {
		t.Fatalf("the wait ended while the response has only %q", named)
	}

	h.SetStreamHandler(late, func(s network.Stream) { _ = s.Reset() })
	if err := Await(t.Context(), h); err != nil {
		t.Fatal(err)
	}
	if named, _ = advertisedProtocols(h); !slices.Contains(named, late) {
		t.Errorf("the response has %q, want %s too", named, late)
	}
}
