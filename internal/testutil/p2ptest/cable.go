package p2ptest

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// A Cable is a TCP proxy on loopback that can simulate network failures.
type Cable struct {
	Addr multiaddr.Multiaddr // the address to dial instead of the target's

	silent atomic.Bool
	mu     sync.Mutex
	conns  []net.Conn
}

// NewCable returns a Cable that forwards connections to the given address. The cable is closed when the test ends.
func NewCable(t testing.TB, to multiaddr.Multiaddr) *Cable {
	t.Helper()
	l, err := manet.Listen(multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	c := &Cable{Addr: l.Multiaddr()}
	acceptDone := make(chan struct{})
	go func() {
		defer close(acceptDone)
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := manet.Dial(to)
			if err != nil {
				_ = client.Close()
				continue
			}
			c.mu.Lock()
			c.conns = append(c.conns, client, server)
			c.mu.Unlock()
			go c.forward(client, server)
			go c.forward(server, client)
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		<-acceptDone
		c.Cut()
	})
	return c
}

func (c *Cable) forward(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		switch {
		case c.silent.Load() && err != nil:
			return
		case c.silent.Load():
		case err != nil:
			_ = to.Close()
			return
		default:
			_, _ = to.Write(buf[:n])
		}
	}
}

// Silence makes the cable discard all bytes and stop forwarding the close of a connection, as if the machine
// at the other end had lost power.
func (c *Cable) Silence() { c.silent.Store(true) }

// Cut closes the connections, as if the machine at the other end had restarted.
func (c *Cable) Cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}
