package mplex

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/network"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// go-libp2p's suite never closes its listeners.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/libp2p/go-libp2p/p2p/muxer/testsuite.GoServe.func1"))
}

// A fakeScope is a peer's resource scope that tracks reserved memory. It also serves as its own span.
type fakeScope struct {
	network.NullScope
	limit int // in bytes; 0 means no limit

	mu         sync.Mutex
	used, peak int
}

func (l *fakeScope) BeginSpan() (network.ResourceScopeSpan, error) { return l, nil }

func (l *fakeScope) ReserveMemory(n int, _ uint8) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.limit > 0 && l.used+n > l.limit {
		return network.ErrResourceLimitExceeded
	}
	l.used += n
	l.peak = max(l.peak, l.used)
	return nil
}

func (l *fakeScope) ReleaseMemory(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used -= n
	if l.used < 0 {
		panic("more memory released than reserved")
	}
}

func (l *fakeScope) Done() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used = 0
}

const fixedMemory = readBufferSize + writeBufferSize

// buffered returns the memory that streams hold now, and the most they have held.
func (l *fakeScope) buffered() (now, peak int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used - fixedMemory, l.peak - fixedMemory
}

func multiplex(t *testing.T, nc net.Conn, l *fakeScope) network.MuxedConn {
	t.Helper()
	c, err := Transport{}.NewConn(nc, false, l)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if l.used != 0 {
			t.Errorf("%d bytes are reserved after Close", l.used)
		}
	})
	return c
}

// connPair returns the two ends of a connection. The receiver reserves its memory in l.
func connPair(t *testing.T, l *fakeScope) (sender, receiver network.MuxedConn) {
	a, b := net.Pipe()
	return multiplex(t, a, new(fakeScope)), multiplex(t, b, l)
}

func open(t *testing.T, c network.MuxedConn) network.MuxedStream {
	t.Helper()
	s, err := c.OpenStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func accept(t *testing.T, c network.MuxedConn) network.MuxedStream {
	t.Helper()
	s, err := c.AcceptStream()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func write(t *testing.T, w io.Writer, b []byte) {
	t.Helper()
	if n, err := w.Write(b); n != len(b) || err != nil {
		t.Fatalf("wrote %d of %d bytes: %v", n, len(b), err)
	}
}

// wantRest reads r to its end and compares the data with want.
func wantRest(t *testing.T, r io.Reader, want string) {
	t.Helper()
	if got, err := io.ReadAll(r); string(got) != want || err != nil {
		t.Fatalf("read %q, %v; want %q", got, err, want)
	}
}

func wantReset(t *testing.T, r io.Reader) {
	t.Helper()
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, network.ErrReset) || errors.Is(err, io.EOF) {
		t.Fatalf("Read: %v, want a reset", err)
	}
}

// A rawPeer is the remote end of a connection, which sends and receives raw bytes. It runs in a synctest bubble.
type rawPeer struct {
	net.Conn
	t *testing.T

	mu       sync.Mutex
	received bytes.Buffer
}

// withStalledPeer returns a connection to a peer that does not read until readLoop is called.
func withStalledPeer(t *testing.T, l *fakeScope) (network.MuxedConn, *rawPeer) {
	a, b := net.Pipe()
	return multiplex(t, a, l), &rawPeer{Conn: b, t: t}
}

func withRawPeer(t *testing.T, l *fakeScope) (network.MuxedConn, *rawPeer) {
	c, p := withStalledPeer(t, l)
	go p.readLoop()
	return c, p
}

func (p *rawPeer) readLoop() {
	for b := make([]byte, 4096); ; {
		n, err := p.Read(b)
		if err != nil {
			return
		}
		p.mu.Lock()
		p.received.Write(b[:n])
		p.mu.Unlock()
	}
}

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

// send writes bytes that are given in hex, and waits for their effects.
func (p *rawPeer) send(frames string) {
	p.t.Helper()
	write(p.t, p, unhex(frames))
	synctest.Wait()
}

func (p *rawPeer) take() []byte {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return bytes.Clone(p.received.Next(p.received.Len()))
}

// expect compares the bytes that have arrived since the last call with frames, given in hex.
func (p *rawPeer) expect(frames string) {
	p.t.Helper()
	if got := p.take(); !bytes.Equal(got, unhex(frames)) {
		p.t.Fatalf("peer received [% x], want [%s]", got, frames)
	}
}

func bubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}
