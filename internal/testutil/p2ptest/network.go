package p2ptest

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A Network connects hosts by simulated TCP. Only the sockets are replaced: security, yamux with its
// windows and keep-alives, and the resource manager are the real ones. Each host has an IP address of
// its own. No bytes are lost, and there is no slow start.
//
// go-libp2p's x/simlibp2p simulates UDP, and so only QUIC, and limits the bandwidth of a host but not of a link.
type Network struct {
	mu        sync.Mutex
	standard  Link
	links     map[route]Link
	busy      map[route]time.Time // until when earlier bytes occupy a route
	listeners map[string]*listener
	hosts     int
	ports     int
}

// A Link is the path between two hosts. The zero Link is infinitely fast.
type Link struct {
	Delay         time.Duration // one way
	BitsPerSecond int           // in each direction, for all connections between the two; 0: no limit
}

// A route is one direction of a link.
type route struct{ from, to peer.ID }

func (r route) back() route { return route{r.to, r.from} }

func newNetwork() *Network {
	return &Network{links: make(map[route]Link), busy: make(map[route]time.Time), listeners: make(map[string]*listener)}
}

// SetDefault sets the link between all hosts for which SetLink was not called.
func (n *Network) SetDefault(l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.standard = l
}

// SetLink sets the link between two peers. It applies to all bytes that are written from now on, also
// on open connections and after a peer restarts.
func (n *Network) SetLink(a, b peer.ID, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[route{a, b}], n.links[route{b, a}] = l, l
}

// Transport returns the option that puts a host on the test's Network. It replaces the transports of the
// options before it, and gives a listen address with port 0 the host's IP address and a free port.
// Outside of [Simulate] it does nothing.
func Transport(t testing.TB) libp2p.Option {
	n := NetworkOf(t)
	return func(cfg *libp2p.Config) error {
		if n == nil {
			return nil
		}
		cfg.Transports = nil
		return cfg.Apply(libp2p.Transport(n.newTransport))
	}
}

func (n *Network) link(r route) Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l, ok := n.links[r]; ok {
		return l
	}
	return n.standard
}

// transmit queues bytes on a route. It returns when the last of them leaves, and when it arrives.
func (n *Network) transmit(r route, bytes int) (leaves, arrives time.Time) {
	l, leaves := n.link(r), time.Now()
	if l.BitsPerSecond > 0 {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.busy[r].After(leaves) {
			leaves = n.busy[r]
		}
		leaves = leaves.Add(time.Duration(8*bytes) * time.Second / time.Duration(l.BitsPerSecond))
		n.busy[r] = leaves
	}
	return leaves, leaves.Add(l.Delay)
}

// window returns how many bytes a connection takes before its writer blocks. Like a kernel, it grows
// the buffers of the sockets to what a round trip holds.
func (l Link) window() int {
	if l.BitsPerSecond == 0 {
		return 4 << 20
	}
	return 128<<10 + int(2*l.Delay.Seconds()*float64(l.BitsPerSecond)/8)
}

func (n *Network) newIP() net.IP {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts++
	return net.IPv4(10, byte(n.hosts>>8), byte(n.hosts), 1)
}

func (n *Network) newAddr(ip net.IP) *net.TCPAddr {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports++
	return &net.TCPAddr{IP: ip, Port: 1024 + n.ports%64_000}
}
