package mplex

import (
	"bufio"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

const (
	readBuffer      = 16 << 10
	maxStreamMemory = 4 << 20
	maxConnMemory   = 16 << 20

	// The reader of a full buffer must take minProgress bytes, or half of a smaller buffer, within
	// stallTimeout. A relay that throttles a peer to 2,000 tiny messages a second still does.
	minProgress  = 128 << 10
	stallTimeout = 2 * time.Second

	// Up to this much a connection's buffers have the priority of a yamux stream's first window.
	essentialMemory = 256 << 10
)

var (
	errPeerReset = &network.StreamError{Remote: true}
	errSlow      = fmt.Errorf("mplex: %w: the peer sent more than was read in time", network.ErrReset)
	errNoMemory  = fmt.Errorf("mplex: %w: %w", network.ErrReset, network.ErrResourceLimitExceeded)
)

// receive reads frames until the connection fails.
func (c *conn) receive() error {
	r := bufio.NewReaderSize(c.raw, readBuffer)
	for {
		h, err := readHeader(r)
		if err != nil {
			return err
		}
		if h.kind == kindData {
			err = c.receiveData(r, h)
		} else if _, err = r.Discard(h.size); err == nil { // a new stream's name
			err = c.receiveControl(h)
		}
		if err != nil {
			return err
		}
	}
}

func (c *conn) receiveControl(h header) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.streams[h.stream]
	switch {
	case h.kind == kindOpen && s != nil:
		return fmt.Errorf("stream %d opened twice", h.stream.number)
	case h.kind == kindOpen:
		c.admit(h.stream)
	case s == nil: // it has ended here
	case h.kind == kindClose:
		s.peerClosed = true
		s.changed()
	case h.kind == kindReset:
		s.owesClose = false
		s.interrupt(errPeerReset)
	}
	return c.err
}

// admit queues a stream of the peer's for AcceptStream, or resets it. c.mu is held.
func (c *conn) admit(id streamID) {
	// A peer that opens streams and reads no answers is not read either.
	for c.err == nil && len(c.senders) >= maxSenders {
		c.progress.Wait()
	}
	if c.err != nil {
		return
	}
	s := c.newStream(id)
	if len(c.streams)-c.local > maxStreams {
		s.reset(errTooManyStreams)
		return
	}
	c.incoming = append(c.incoming, s)
	c.acceptable.Signal()
}

// receiveData hands a frame's data to its stream in the pieces in which it arrives.
func (c *conn) receiveData(r *bufio.Reader, h header) error {
	for left := h.size; left > 0; {
		if _, err := r.Peek(1); err != nil {
			return err
		}
		piece, _ := r.Peek(min(left, r.Buffered()))
		c.mu.Lock()
		if s := c.streams[h.stream]; s != nil && c.reserve(s, len(piece)) {
			s.in.write(piece)
			s.wake.Broadcast()
		}
		c.mu.Unlock()
		_, _ = r.Discard(len(piece))
		left -= len(piece)
	}
	return nil
}

// reserve makes room for n more bytes in the buffer of s, and reports whether s still takes
// them. c.mu is held, except while it waits for a reader.
func (c *conn) reserve(s *stream, n int) bool {
	for s.readErr == nil && !s.peerClosed {
		growth := s.in.growth(n)
		slow := s
		if s.in.memory()+growth <= maxStreamMemory {
			if c.grow(growth) {
				return true
			}
			slow = c.fullest()
		}
		full := slow.in.memory()
		target := max(full-minProgress, full/2)
		if full == 0 {
			s.reset(errNoMemory)
		} else if !c.await(stallTimeout, func() bool { return slow.in.memory() <= target }) {
			slow.reset(errSlow)
		}
	}
	return false
}

func (c *conn) grow(n int) bool {
	if n == 0 {
		return true
	}
	priority := network.ReservationPriorityMedium
	if c.memory+n <= essentialMemory {
		priority = network.ReservationPriorityAlways
	}
	if c.memory+n > maxConnMemory || c.span.ReserveMemory(n, priority) != nil {
		return false
	}
	c.memory += n
	return true
}

func (c *conn) release(n int) {
	if n > 0 && c.err == nil { // the connection's end has released everything
		c.memory -= n
		c.span.ReleaseMemory(n)
		c.progress.Broadcast()
	}
}

func (c *conn) fullest() (fullest *stream) {
	for _, s := range c.streams {
		if fullest == nil || s.in.memory() > fullest.in.memory() {
			fullest = s
		}
	}
	return fullest
}

// forget removes a stream that has ended in both directions. c.mu is held.
func (c *conn) forget(s *stream) {
	if c.streams[s.id] != s {
		return
	}
	delete(c.streams, s.id)
	if s.id.local {
		c.local--
	} else if i := slices.Index(c.incoming, s); i >= 0 {
		c.incoming = slices.Delete(c.incoming, i, i+1)
	}
}
