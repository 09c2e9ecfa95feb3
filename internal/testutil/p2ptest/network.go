package p2ptest

import (
	"net"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// A Network connects hosts by simulated TCP. Only the sockets are replaced: security, yamux with its
// windows and keep-alives, and the resource manager are the real ones. Each host has an IP address of
// its own, except those of [HostAt]. No bytes are lost, and there is no slow start.
//
// go-libp2p's own simulator, x/simlibp2p, is not enough. It simulates only UDP, so hosts can use only QUIC, and it
// limits bandwidth per host but not per link.
type Network struct {
	mu          sync.Mutex
	defaultLink Link
	links       map[route]Link
	lines       map[route]*slowlink.Line // a route's line is created on first use, or by ShareLink
	listeners   map[string]*listener
	hostCount   int
	portCount   int
}

// A Link is the path between two hosts. The zero Link is infinitely fast.
type Link = slowlink.Link

// A route is one direction of a link.
type route struct{ from, to peer.ID }

func (r route) reverse() route { return route{r.to, r.from} }

func newNetwork() *Network {
	return &Network{links: make(map[route]Link), lines: make(map[route]*slowlink.Line), listeners: make(map[string]*listener)}
}

// SetDefault sets the link between all hosts for which SetLink was not called.
func (n *Network) SetDefault(l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.defaultLink = l
	n.applyLinks()
}

// SetLink sets the link between two peers. It applies to all bytes that are written from now on, also
// on open connections and after a peer restarts.
func (n *Network) SetLink(a, b peer.ID, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[route{a, b}], n.links[route{b, a}] = l, l
	n.applyLinks()
}

// applyLinks gives each line the delay and bandwidth that are set for its route. The caller holds n.mu.
func (n *Network) applyLinks() {
	for r, line := range n.lines {
		l, ok := n.links[r]
		if !ok {
			l = n.defaultLink
		}
		line.Set(l)
	}
}

// Transport returns the option that puts a host on the test's Network. It replaces any transports that earlier options
// have set. If the host listens on an address with port 0, it gets its simulated IP address and a free port instead.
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

// ShareLink is like SetLink between p and each of the others, except that all these links share one bandwidth limit
// in each direction. It must be called before the peers connect.
func (n *Network) ShareLink(p peer.ID, l Link, others ...peer.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	up, down := slowlink.NewLine(l), slowlink.NewLine(l)
	for _, other := range others {
		r := route{p, other}
		n.links[r], n.links[r.reverse()] = l, l
		n.lines[r], n.lines[r.reverse()] = up, down
	}
}

func (n *Network) line(r route) *slowlink.Line {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.lines[r] == nil {
		n.lines[r] = new(slowlink.Line)
		n.applyLinks()
	}
	return n.lines[r]
}

func (n *Network) newIP() net.IP {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hostCount++
	return net.IPv4(10, byte(n.hostCount>>8), byte(n.hostCount), 1)
}

func (n *Network) newAddr(ip net.IP) *net.TCPAddr {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.portCount++
	return &net.TCPAddr{IP: ip, Port: 1024 + n.portCount%64_000}
}
