package p2ptest

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/msgpath/msgpath/internal/testutil/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func roundTrip(t *testing.T, from, to host.Host) time.Duration {
	t.Helper()
	result := <-ping.Ping(t.Context(), from, to.ID())
	if result.Error != nil {
		t.Fatal(result.Error)
	}
	return result.RTT
}

func TestDelay(t *testing.T) {
	Simulate(t, func(t *testing.T) {
		a, near, far := Host(t), Host(t), Host(t)
		NetworkOf(t).SetDefault(Link{Delay: 10 * time.Millisecond})
		NetworkOf(t).SetLink(far.ID(), a.ID(), Link{Delay: 150 * time.Millisecond})
		for to, want := range map[host.Host]time.Duration{near: 20 * time.Millisecond, far: 300 * time.Millisecond} {
			Connect(t, a, to)
			if got := roundTrip(t, a, to); got != want {
				t.Errorf("round trip of %v, want %v", got, want)
			}
		}
		NetworkOf(t).SetLink(a.ID(), far.ID(), Link{})
		time.Sleep(time.Second) // new bytes do not overtake those in flight
		if got := roundTrip(t, a, far); got != 0 {
			t.Errorf("round trip of %v after the link was changed, want 0", got)
		}
	})
}

// upload returns how long it takes until to has read size bytes.
func upload(t *testing.T, from, to host.Host, size int) time.Duration {
	began := time.Now()
	s, err := from.NewStream(t.Context(), to.ID(), "/discard")
	if err == nil {
		_, err = s.Write(make([]byte, size))
		err = errors.Join(err, s.CloseWrite())
		_, readErr := io.ReadAll(s)
		err = errors.Join(err, readErr)
	}
	if err != nil {
		t.Error(err)
	}
	return time.Since(began)
}

// Streams in one direction share a link's bandwidth. The other direction and other links are not affected.
func TestBandwidth(t *testing.T) {
	Simulate(t, func(t *testing.T) {
		NetworkOf(t).SetDefault(Link{Delay: 5 * time.Millisecond, BitsPerSecond: 800_000})
		a, b, c := Host(t), Host(t), Host(t)
		for _, h := range []host.Host{a, b, c} {
			h.SetStreamHandler("/discard", func(s network.Stream) {
				_, _ = io.Copy(io.Discard, s)
				_ = s.Close()
			})
		}
		Connect(t, a, b)
		Connect(t, a, c)
		const size = 200_000 // bytes, which take two seconds on a link
		timeUploads := func(routes ...[2]host.Host) time.Duration {
			var uploads sync.WaitGroup
			began := time.Now()
			for _, r := range routes {
				uploads.Go(func() { upload(t, r[0], r[1], size) })
			}
			uploads.Wait()
			return time.Since(began).Truncate(200 * time.Millisecond)
		}
		if got := timeUploads([2]host.Host{a, b}, [2]host.Host{a, b}); got != 4*time.Second {
			t.Errorf("two uploads on one link took %v, want 4s", got)
		}
		if got := timeUploads([2]host.Host{a, b}, [2]host.Host{b, a}, [2]host.Host{a, c}); got != 2*time.Second {
			t.Errorf("uploads on three routes took %v, want 2s", got)
		}
	})
}

func TestRestartAtTheSameAddress(t *testing.T) {
	Simulate(t, func(t *testing.T) {
		a, b := Host(t), Host(t)
		info, key := peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}, b.Peerstore().PrivKey(b.ID())
		_ = b.Close()
		if err := a.Connect(t.Context(), info); err == nil {
			t.Fatal("connected to a closed host")
		}
		Host(t, libp2p.Identity(key), libp2p.ListenAddrs(info.Addrs...))
		time.Sleep(time.Minute) // outlasts the dial backoff
		if err := a.Connect(t.Context(), info); err != nil {
			t.Error(err)
		}
	})
}

func TestHundredHosts(t *testing.T) {
	Simulate(t, func(t *testing.T) {
		NetworkOf(t).SetDefault(Link{Delay: 25 * time.Millisecond, BitsPerSecond: 20_000_000})
		hub := Host(t)
		for range 99 {
			Connect(t, Host(t), hub)
		}
		time.Sleep(2 * time.Minute) // several of yamux's keep-alives
		if peers := len(hub.Network().Peers()); peers != 99 {
			t.Errorf("the hub has %d peers, want 99", peers)
		}
	})
}
