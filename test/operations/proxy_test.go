package operations

import (
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// hideListeners makes every host of the process announce addresses that no transport dials.
// Otherwise a node would learn its peer's own address, and bypass the proxy when it redials.
// It must be called before the first host starts.
func hideListeners() {
	manet.RegisterFromNetAddr(func(a net.Addr) (multiaddr.Multiaddr, error) {
		tcp := a.(*net.TCPAddr)
		ip, err := manet.FromIP(tcp.IP)
		if err != nil {
			return nil, err
		}
		return multiaddr.NewMultiaddr(fmt.Sprintf("%v/tcp/%d/http", ip, tcp.Port))
	}, "tcp", "tcp4", "tcp6")
}

// A proxy carries the TCP connections of one link, on a loopback address that outlives restarts.
type proxy struct {
	listener    net.Listener
	forth, back *slowlink.Line
	goroutines  sync.WaitGroup

	mu      sync.Mutex
	changed sync.Cond
	target  string // empty while the node is down
	stalls  int    // calls of stall without a matching resume
	closed  bool
	conns   []*proxyConn // connections with at least one open end
}

// A proxyConn is one connection through a proxy.
type proxyConn struct {
	ends [2]net.Conn
	open int  // ends that have not hung up
	dead bool // forwards neither bytes nor a close, ever again
}

func newProxy(link slowlink.Link) (*proxy, error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: l, forth: slowlink.NewLine(link), back: slowlink.NewLine(link)}
	p.changed.L = &p.mu
	p.goroutines.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			p.goroutines.Go(func() { p.connect(conn) })
		}
	})
	return p, nil
}

func (p *proxy) port() int { return p.listener.Addr().(*net.TCPAddr).Port }

// connect pairs from with a new connection to p.target.
// It waits while the target is unreachable, as TCP does when packets are lost.
func (p *proxy) connect(from net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.closed && (p.stalls > 0 || p.target == "") {
		p.changed.Wait()
	}
	if p.closed {
		_ = from.Close()
		return
	}
	to, err := net.Dial("tcp4", p.target)
	if err != nil {
		_ = from.Close()
		return
	}
	if p.forth.Link() != (slowlink.Link{}) {
		near, far := net.Pipe()
		target := to
		p.goroutines.Go(func() { slowlink.Splice(far, target, p.forth, p.back) })
		to = near
	}
	c := &proxyConn{ends: [2]net.Conn{from, to}, open: 2}
	p.conns = append(p.conns, c)
	p.goroutines.Go(func() { p.forward(c, from, to) })
	p.goroutines.Go(func() { p.forward(c, to, from) })
}

func (p *proxy) forward(c *proxyConn, from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		alive := p.awaitResume(c)
		if alive && n > 0 {
			_, _ = to.Write(buf[:n]) // the other direction reads the error
		}
		if err == nil {
			continue
		}
		if alive {
			c.cut()
		}
		p.change(func() {
			c.open--
			if c.open == 0 {
				c.cut()
				p.conns = slices.DeleteFunc(p.conns, func(other *proxyConn) bool { return other == c })
			}
		})
		return
	}
}

// awaitResume waits while the proxy is stalled, and reports whether c is alive.
func (p *proxy) awaitResume(c *proxyConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stalls > 0 && !c.dead {
		p.changed.Wait()
	}
	return !c.dead
}

func (c *proxyConn) cut() {
	for _, end := range c.ends {
		_ = end.Close()
	}
}

func (p *proxy) change(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
	p.changed.Broadcast()
}

func (p *proxy) setTarget(target string) { p.change(func() { p.target = target }) }

// stall holds back all bytes and new connections, until each stall has had its resume.
func (p *proxy) stall()  { p.change(func() { p.stalls++ }) }
func (p *proxy) resume() { p.change(func() { p.stalls-- }) }

// silence makes the present connections dead, without telling either end.
func (p *proxy) silence() {
	p.change(func() {
		for _, c := range p.conns {
			c.dead = true
		}
	})
}

// reset closes the dead connections, as a rebooted machine does when it gets one of their packets.
func (p *proxy) reset() {
	p.change(func() {
		for _, c := range p.conns {
			if c.dead {
				c.cut()
			}
		}
	})
}

// connections counts the working connections, and the dead ones that one end has not closed yet.
func (p *proxy) connections() (alive, dead int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns {
		if c.dead {
			dead++
		} else {
			alive++
		}
	}
	return alive, dead
}

func (p *proxy) close() {
	_ = p.listener.Close()
	p.change(func() { p.closed = true })
	p.silence()
	p.reset()
	p.goroutines.Wait()
}
