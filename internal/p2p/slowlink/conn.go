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

// Pipe returns the two ends of a simulated connection, whose two directions use the given lines.
func Pipe(nearToFar, farToNear *Line, nearAddr, farAddr net.Addr) (near, far net.Conn) {
	out, in := newPipe(nearToFar), newPipe(farToNear)
	near = &conn{in: in, out: out, local: nearAddr, remote: farAddr}
	far = &conn{in: out, out: in, local: farAddr, remote: nearAddr}
	return near, far
}

func (c *conn) LocalAddr() net.Addr         { return c.local }
func (c *conn) RemoteAddr() net.Addr        { return c.remote }
func (c *conn) Read(b []byte) (int, error)  { return c.in.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }

func (c *conn) Close() error {
	c.in.update(func() {
		c.in.readerClosed = true
		c.in.segments = nil
		c.in.buffered = 0
	})
	c.out.update(c.out.closeWriter)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.update(func() { c.in.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.update(func() { c.out.writeDeadline = t })
	return nil
}

// A pipe is one direction of a connection.
type pipe struct {
	line *Line

	mu                          sync.Mutex
	changed                     sync.Cond
	segments                    []segment // written and not yet read
	buffered                    int       // bytes written and not yet read
	readDeadline, writeDeadline time.Time
	readerClosed, writerClosed  bool
}

// A segment is a run of bytes that arrive together.
type segment struct {
	data               []byte // nil marks the end of the connection
	departure, arrival time.Time
}

// maxSegmentBytes is large enough for one TLS record. Smaller segments would not let a reader proceed sooner, because
// it cannot use a record until all of it has arrived.
const maxSegmentBytes = 17 << 10

func newPipe(l *Line) *pipe {
	p := &pipe{line: l}
	p.changed.L = &p.mu
	return p
}

// update calls f with p.mu held, and wakes the reader and the writer.
func (p *pipe) update(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.changed.Broadcast()
}

// wait blocks until p changes, or until the earliest of the non-zero times. The caller holds p.mu.
func (p *pipe) wait(until ...time.Time) {
	until = slices.DeleteFunc(until, time.Time.IsZero)
	if len(until) > 0 {
		earliest := slices.MinFunc(until, time.Time.Compare)
		wakeUp := time.AfterFunc(time.Until(earliest), func() { p.update(func() {}) })
		defer wakeUp.Stop()
	}
	p.changed.Wait()
}

func hasPassed(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.readerClosed:
			return 0, net.ErrClosed
		case hasPassed(p.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case len(p.segments) == 0:
			p.wait(p.readDeadline)
		case !hasPassed(p.segments[0].arrival):
			p.wait(p.readDeadline, p.segments[0].arrival)
		case p.segments[0].data == nil:
			return 0, io.EOF
		default:
			first := &p.segments[0]
			n := copy(b, first.data)
			first.data = first.data[n:]
			if len(first.data) == 0 {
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
		case hasPassed(p.writeDeadline):
			return written, os.ErrDeadlineExceeded
		case written == len(b), p.readerClosed:
			// A write to a closed peer succeeds. The writing side learns of the close from Read, after the link's delay.
			return len(b), nil
		case p.buffered >= p.line.Link().windowBytes():
			p.wait(p.writeDeadline)
		default:
			s := segment{data: bytes.Clone(b[written:min(len(b), written+maxSegmentBytes)])}
			s.departure, s.arrival = p.line.transmit(len(s.data))
			p.segments = append(p.segments, s)
			p.buffered += len(s.data)
			written += len(s.data)
			p.changed.Broadcast()
		}
	}
}

// closeWriter ends the stream and discards the bytes that have not been sent yet. libp2p's real sockets discard them
// too, because libp2p sets SO_LINGER to 0.
func (p *pipe) closeWriter() {
	if p.writerClosed {
		return
	}
	p.writerClosed = true
	if unsent := slices.IndexFunc(p.segments, func(s segment) bool { return !hasPassed(s.departure) }); unsent >= 0 {
		p.segments = p.segments[:unsent]
	}
	p.segments = append(p.segments, segment{arrival: time.Now().Add(p.line.Link().Delay)})
}
