package node

import (
	"runtime"
	"testing"
)

// A program may start and close any number of hosts.
func TestClosedHostsAreFreed(t *testing.T) {
	const hosts, maxBytes = 40, 6000 // passing an option to libp2p.Transport would leak 12 kB per host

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
	if each := (liveAfter(hosts) - before) / hosts; each > maxBytes {
		t.Errorf("each closed host leaves %d bytes, want at most %d", each, maxBytes)
	}
}
