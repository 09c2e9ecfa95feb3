package operations

import (
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/slowlink"
)

// hideListeners makes every host of the process announce addresses that no transport dials.
// Otherwise a node would learn its peer's own address, and redial it past the proxy. It must be
// called before the first host starts.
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
	work        sync.WaitGroup

	mu      sync.Mutex
	changed sync.Cond
	target  string // "": the node is down
	stalls  int    // that have not been resumed
	closed  bool
	cables  []*cable // with an end that is open
}

// A cable is one connection through a proxy.
type cable struct {
	ends [2]net.Conn
	open int  // ends that have not hung up
	dead bool // passes neither bytes nor the end of the connection, ever again
}

func newProxy(link slowlink.Link) (*proxy, error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: l, forth: slowlink.NewLine(link), back: slowlink.NewLine(link)}
	p.changed.L = &p.mu
	p.work.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			p.work.Go(func() { p.connect(conn) })
		}
	})
	return p, nil
}

func (p *proxy) port() int { return p.listener.Addr().(*net.TCPAddr).Port }

// connect lets a dial wait while the target is out of reach, as TCP does when its packets are lost.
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
		p.work.Go(func() { slowlink.Splice(far, target, p.forth, p.back) })
		to = near
	}
	c := &cable{ends: [2]net.Conn{from, to}, open: 2}
	p.cables = append(p.cables, c)
	p.work.Go(func() { p.pass(c, from, to) })
	p.work.Go(func() { p.pass(c, to, from) })
}

func (p *proxy) pass(c *cable, from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		alive := p.await(c)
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
			if c.open--; c.open == 0 {
				c.cut()
				p.cables = slices.DeleteFunc(p.cables, func(other *cable) bool { return other == c })
			}
		})
		return
	}
}

// await waits while the proxy is stalled, and reports whether the cable is alive.
func (p *proxy) await(c *cable) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stalls > 0 && !c.dead {
		p.changed.Wait()
	}
	return !c.dead
}

func (c *cable) cut() {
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

// point sets the address that new connections go to.
func (p *proxy) point(target string) { p.change(func() { p.target = target }) }

// stall holds back all bytes and new connections, until resume was called as often.
func (p *proxy) stall()  { p.change(func() { p.stalls++ }) }
func (p *proxy) resume() { p.change(func() { p.stalls-- }) }

// silence makes the present connections dead, without telling either end.
func (p *proxy) silence() {
	p.change(func() {
		for _, c := range p.cables {
			c.dead = true
		}
	})
}

// reset closes the dead connections, as a rebooted machine does when a packet of them arrives.
func (p *proxy) reset() {
	p.change(func() {
		for _, c := range p.cables {
			if c.dead {
				c.cut()
			}
		}
	})
}

// connections counts those that work, and the dead ones that an end still believes in.
func (p *proxy) connections() (alive, dead int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.cables {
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
	p.work.Wait()
}
