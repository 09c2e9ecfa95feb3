package p2ptest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// simulatedTCP is the libp2p transport of one host on a Network.
type simulatedTCP struct {
	network   *Network
	id        peer.ID
	ip        net.IP
	upgrader  transport.Upgrader
	resources network.ResourceManager
}

func (n *Network) newTransport(id peer.ID, u transport.Upgrader, r network.ResourceManager) *simulatedTCP {
	return &simulatedTCP{network: n, id: id, ip: n.newIP(), upgrader: u, resources: r}
}

func (*simulatedTCP) Protocols() []int { return []int{multiaddr.P_TCP} }
func (*simulatedTCP) Proxy() bool      { return false }

func (*simulatedTCP) CanDial(a multiaddr.Multiaddr) bool {
	return len(a) == 2 && a[1].Code() == multiaddr.P_TCP
}

func tcpAddr(a multiaddr.Multiaddr) (*net.TCPAddr, error) {
	addr, _ := manet.ToNetAddr(a)
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return tcp, nil
	}
	return nil, fmt.Errorf("p2ptest: %v is not a TCP address", a)
}

func (t *simulatedTCP) Dial(ctx context.Context, to multiaddr.Multiaddr, p peer.ID) (_ transport.CapableConn, err error) {
	scope, err := t.resources.OpenConnection(network.DirOutbound, true, to)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			scope.Done()
		}
	}()
	if err := scope.SetPeer(p); err != nil {
		return nil, err
	}
	c, err := t.connect(ctx, to, route{t.id, p})
	if err != nil {
		return nil, err
	}
	wrapped, err := manet.WrapNetConn(c)
	if err != nil {
		return nil, err
	}
	return t.upgrader.Upgrade(ctx, t, wrapped, network.DirOutbound, p, scope)
}

// connect opens a simulated connection. Like a TCP handshake, it takes one round trip.
func (t *simulatedTCP) connect(ctx context.Context, to multiaddr.Multiaddr, r route) (net.Conn, error) {
	addr, err := tcpAddr(to)
	if err != nil {
		return nil, err
	}
	n := t.network
	select {
	case <-time.After(2 * n.line(r).Link().Delay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	n.mu.Lock()
	l := n.listeners[addr.String()]
	n.mu.Unlock()
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	near, far := slowlink.Pipe(n.line(r), n.line(r.reverse()), n.newAddr(t.ip), addr)
	select {
	case l.accepted <- far:
		return near, nil
	case <-l.closed:
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (t *simulatedTCP) Listen(on multiaddr.Multiaddr) (transport.Listener, error) {
	addr, err := tcpAddr(on)
	if err != nil {
		return nil, err
	}
	if addr.Port == 0 {
		addr = t.network.newAddr(t.ip)
	}
	l, err := t.network.listen(addr)
	if err != nil {
		return nil, err
	}
	wrapped, err := manet.WrapNetListener(l)
	if err != nil {
		return nil, err
	}
	return t.upgrader.UpgradeGatedMaListener(t, t.upgrader.GateMaListener(wrapped)), nil
}

// listener is a net.Listener on a Network.
type listener struct {
	addr     net.Addr
	accepted chan net.Conn
	closed   chan struct{}
	close    func()
}

func (n *Network) listen(addr net.Addr) (*listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[addr.String()] != nil {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{addr: addr, accepted: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.listeners, addr.String())
		close(l.closed)
	})
	n.listeners[addr.String()] = l
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.addr }
func (l *listener) Close() error   { l.close(); return nil }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
