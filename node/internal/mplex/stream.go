package mplex

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

var (
	errReset       = &network.StreamError{}
	errReadClosed  = fmt.Errorf("mplex: %w: closed for reading", network.ErrReset) // a reset in yamux too
	errWriteClosed = fmt.Errorf("mplex: stream closed for writing: %w", net.ErrClosed)
)

// A stream is guarded by its connection's lock, which callers of its unexported methods hold.
type stream struct {
	conn *conn
	id   streamID
	wake sync.Cond // of Read and Write

	in         buffer
	peerClosed bool  // Read returns io.EOF after the buffer
	readErr    error // not nil: the buffer is empty and stays so
	readBy     deadline

	writing  bool   // a Write owns out
	out      []byte // the rest of its argument
	writeErr error
	writeBy  deadline

	scheduled                      bool // it is in conn.senders
	owesOpen, owesClose, owesReset bool // frames that are not yet in the write buffer
}

func (c *conn) newStream(id streamID) *stream {
	s := &stream{conn: c, id: id}
	s.wake.L = &c.mu
	c.streams[id] = s
	if id.local {
		c.local++
	}
	return s
}

func (s *stream) Read(p []byte) (int, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	for {
		switch {
		case s.readErr != nil:
			return 0, s.readErr
		case s.in.unread > 0:
			before := s.in.memory()
			n := s.in.read(p)
			s.conn.release(before - s.in.memory())
			s.forgetIfEnded()
			return n, nil
		case s.peerClosed:
			return 0, io.EOF
		case s.readBy.passed():
			return 0, os.ErrDeadlineExceeded
		case len(p) == 0:
			return 0, nil
		}
		s.wake.Wait()
	}
}

func (s *stream) Write(p []byte) (int, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	for s.writing && s.writable() == nil {
		s.wake.Wait()
	}
	if err := s.writable(); err != nil || len(p) == 0 {
		return 0, err
	}
	s.writing, s.out = true, p
	s.schedule()
	var err error
	for len(s.out) > 0 {
		if err = s.writable(); err != nil {
			break
		}
		s.wake.Wait()
	}
	n := len(p) - len(s.out)
	s.writing, s.out = false, nil
	s.wake.Broadcast()
	return n, err
}

func (s *stream) writable() error {
	if s.writeErr == nil && s.writeBy.passed() {
		return os.ErrDeadlineExceeded
	}
	return s.writeErr
}

func (s *stream) CloseWrite() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.writeErr == nil {
		s.writeErr, s.owesClose = errWriteClosed, true
		s.schedule()
		s.changed()
	}
	if s.writeErr != errWriteClosed {
		return s.writeErr // what was written may not have arrived
	}
	return nil
}

// CloseRead discards what has arrived and what will. The protocol cannot tell the peer.
func (s *stream) CloseRead() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.stopReading(errReadClosed)
	s.changed()
	return nil
}

func (s *stream) Close() error {
	_ = s.CloseRead()
	return s.CloseWrite()
}

func (s *stream) Reset() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.reset(errReset)
	return nil
}

func (s *stream) ResetWithError(network.StreamErrorCode) error { return s.Reset() }

func (s *stream) SetDeadline(t time.Time) error {
	s.setDeadline(&s.readBy, t)
	s.setDeadline(&s.writeBy, t)
	return nil
}

func (s *stream) SetReadDeadline(t time.Time) error {
	s.setDeadline(&s.readBy, t)
	return nil
}

func (s *stream) SetWriteDeadline(t time.Time) error {
	s.setDeadline(&s.writeBy, t)
	return nil
}

// setDeadline takes the lock. It starts no timer for a stream on which nothing can wait.
func (s *stream) setDeadline(d *deadline, t time.Time) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.open() {
		d.set(t, &s.wake)
	}
}

// open reports whether data may still pass in either direction.
func (s *stream) open() bool { return s.writeErr == nil || s.readErr == nil && !s.peerClosed }

// reset ends both directions from this side, and tells the peer unless they had ended.
func (s *stream) reset(cause error) {
	if s.open() {
		s.owesReset = true
		s.schedule()
	}
	s.stopReading(cause)
	s.interrupt(cause)
}

// interrupt ends both directions. What the peer has completed with a close can still be read.
func (s *stream) interrupt(cause error) {
	if !s.peerClosed {
		s.stopReading(cause)
	}
	s.writeErr = cmp.Or(s.writeErr, cause)
	s.changed()
}

func (s *stream) stopReading(cause error) {
	s.readErr = cmp.Or(s.readErr, cause)
	s.conn.release(s.in.memory())
	s.in = buffer{}
}

// changed follows the end of a direction.
func (s *stream) changed() {
	s.wake.Broadcast()
	if !s.open() {
		s.readBy.stop()
		s.writeBy.stop()
	}
	s.forgetIfEnded()
}

func (s *stream) forgetIfEnded() {
	if !s.open() && s.in.unread == 0 {
		s.conn.forget(s)
	}
}
