package node

import (
	"runtime"
	"testing"
)

// A program may start and close any number of hosts.
func TestClosedHostsAreFreed(t *testing.T) {
	const hosts, allowed = 40, 6000 // an option of libp2p.Transport would leave 12 kB

	// The runtime keeps memory for each processor. With 128 of them, that looks like 5 kB for each host.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	liveAfter := func(n int) int64 {
		for range n {
			h, err := newHost(Options{}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := h.Close(); err != nil {
				t.Fatal(err)
			}
		}
		runtime.GC()
		runtime.GC() // empties the pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := liveAfter(3)
	if each := (liveAfter(hosts) - before) / hosts; each > allowed {
		t.Errorf("each closed host leaves %d bytes, want at most %d", each, allowed)
	}
}
