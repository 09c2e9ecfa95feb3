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

func (s *fakeScope) BeginSpan() (network.ResourceScopeSpan, error) { return s, nil }

func (s *fakeScope) ReserveMemory(n int, _ uint8) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limit > 0 && s.used+n > s.limit {
		return network.ErrResourceLimitExceeded
	}
	s.used += n
	s.peak = max(s.peak, s.used)
	return nil
}

func (s *fakeScope) ReleaseMemory(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used -= n
	if s.used < 0 {
		panic("more memory released than reserved")
	}
}

func (s *fakeScope) Done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = 0
}

// fixedMemory is what a connection reserves before it has streams.
const fixedMemory = readBufferSize + writeBufferSize

// buffered returns the memory that streams hold now, and the most they have held.
func (s *fakeScope) buffered() (now, peak int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used - fixedMemory, s.peak - fixedMemory
}

func multiplex(t *testing.T, nc net.Conn, scope *fakeScope) network.MuxedConn {
	t.Helper()
	c, err := Transport{}.NewConn(nc, false, scope)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if scope.used != 0 {
			t.Errorf("%d bytes are reserved after Close", scope.used)
		}
	})
	return c
}

// connPair returns the two ends of a connection. The receiver reserves its memory in scope.
func connPair(t *testing.T, scope *fakeScope) (sender, receiver network.MuxedConn) {
	a, b := net.Pipe()
	return multiplex(t, a, new(fakeScope)), multiplex(t, b, scope)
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
func withStalledPeer(t *testing.T, scope *fakeScope) (network.MuxedConn, *rawPeer) {
	a, b := net.Pipe()
	return multiplex(t, a, scope), &rawPeer{Conn: b, t: t}
}

func withRawPeer(t *testing.T, scope *fakeScope) (network.MuxedConn, *rawPeer) {
	c, p := withStalledPeer(t, scope)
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

// bubble runs f as a subtest in a synctest bubble.
func bubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}
