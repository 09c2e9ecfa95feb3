package slowlink

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// conn is one end of a simulated TCP connection.
type conn struct {
	in, out       *pipe
	local, remote net.Addr
}

// Pipe returns the ends of a connection from one address to another. near writes to forth, and far to back.
func Pipe(forth, back *Line, from, to net.Addr) (near, far net.Conn) {
	out, in := newPipe(forth), newPipe(back)
	return &conn{in: in, out: out, local: from, remote: to}, &conn{in: out, out: in, local: to, remote: from}
}

func (c *conn) LocalAddr() net.Addr         { return c.local }
func (c *conn) RemoteAddr() net.Addr        { return c.remote }
func (c *conn) Read(b []byte) (int, error)  { return c.in.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }

func (c *conn) Close() error {
	c.in.change(func() { c.in.readerClosed, c.in.segments, c.in.buffered = true, nil, 0 })
	c.out.change(c.out.closeWriter)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func() { c.out.writeDeadline = t })
	return nil
}

// A pipe is one direction of a connection.
type pipe struct {
	line *Line

	mu                          sync.Mutex
	changed                     sync.Cond
	segments                    []segment // written and not yet read
	buffered                    int       // their bytes
	readDeadline, writeDeadline time.Time
	readerClosed, writerClosed  bool
}

// A segment is bytes that arrive together.
type segment struct {
	data            []byte // nil: the end of the connection
	leaves, arrives time.Time
}

// maxSegment holds a TLS record, of which the reader can use nothing before it has all.
const maxSegment = 17 << 10

func newPipe(l *Line) *pipe {
	p := &pipe{line: l}
	p.changed.L = &p.mu
	return p
}

// change calls f under p.mu, and wakes the reader and the writer.
func (p *pipe) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.changed.Broadcast()
}

// wait waits for a change, or for the earliest of the times that are not zero.
func (p *pipe) wait(until ...time.Time) {
	if until = slices.DeleteFunc(until, time.Time.IsZero); len(until) > 0 {
		defer time.AfterFunc(time.Until(slices.MinFunc(until, time.Time.Compare)), func() { p.change(func() {}) }).Stop()
	}
	p.changed.Wait()
}

func passed(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.readerClosed:
			return 0, net.ErrClosed
		case passed(p.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case len(p.segments) == 0:
			p.wait(p.readDeadline)
		case !passed(p.segments[0].arrives):
			p.wait(p.readDeadline, p.segments[0].arrives)
		case p.segments[0].data == nil:
			return 0, io.EOF
		default:
			first := &p.segments[0]
			n := copy(b, first.data)
			if first.data = first.data[n:]; len(first.data) == 0 {
				p.segments = p.segments[1:]
			}
			p.buffered -= n
			p.changed.Broadcast()
			return n, nil
		}
	}
}

func (p *pipe) write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for written := 0; ; {
		switch {
		case p.writerClosed:
			return written, net.ErrClosed
		case passed(p.writeDeadline):
			return written, os.ErrDeadlineExceeded
		case written == len(b), p.readerClosed: // this end learns of that by reading, after the link's delay
			return len(b), nil
		case p.buffered >= p.line.Link().window():
			p.wait(p.writeDeadline)
		default:
			s := segment{data: bytes.Clone(b[written:min(len(b), written+maxSegment)])}
			s.leaves, s.arrives = p.line.transmit(len(s.data))
			p.segments, p.buffered, written = append(p.segments, s), p.buffered+len(s.data), written+len(s.data)
			p.changed.Broadcast()
		}
	}
}

// closeWriter discards the bytes that have not left yet. libp2p's sockets do so too: it sets SO_LINGER to 0.
func (p *pipe) closeWriter() {
	if p.writerClosed {
		return
	}
	p.writerClosed = true
	if unsent := slices.IndexFunc(p.segments, func(s segment) bool { return !passed(s.leaves) }); unsent >= 0 {
		p.segments = p.segments[:unsent]
	}
	p.segments = append(p.segments, segment{arrives: time.Now().Add(p.line.Link().Delay)})
}
