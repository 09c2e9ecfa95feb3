package mplex

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// ID is the protocol id.
const ID = "/mplex/6.7.0"

const (
	maxStreams = 1024 // that one side has open

	// maxSenders bounds conn.senders, where streams that have ended wait with their last frame.
	maxSenders = 4 * maxStreams

	flushTimeout = 100 * time.Millisecond // of Close
)

var errTooManyStreams = errors.New("mplex: open stream: too many streams")

// Transport is a network.Multiplexer.
type Transport struct{}

// NewConn multiplexes streams over nc. With a nil scope, memory is bounded but not accounted.
func (Transport) NewConn(nc net.Conn, _ bool, scope network.PeerScope) (network.MuxedConn, error) {
	if scope == nil {
		scope = &network.NullScope{}
	}
	span, err := scope.BeginSpan()
	if err != nil {
		return nil, fmt.Errorf("mplex: begin resource span: %w", err)
	}
	if err := span.ReserveMemory(readBuffer+writeBuffer, network.ReservationPriorityAlways); err != nil {
		span.Done()
		return nil, fmt.Errorf("mplex: reserve buffers: %w", err)
	}
	c := &conn{raw: nc, span: span, streams: make(map[streamID]*stream)}
	c.acceptable.L, c.sendable.L, c.progress.L = &c.mu, &c.mu, &c.mu
	c.loops.Go(func() { c.end(c.receive()) })
	c.loops.Go(func() { c.end(c.send()) })
	return c, nil
}

type conn struct {
	raw      net.Conn
	closeRaw sync.Once
	loops    sync.WaitGroup

	mu         sync.Mutex // guards the streams too; never held during I/O
	acceptable sync.Cond  // incoming has grown
	sendable   sync.Cond  // senders has grown
	progress   sync.Cond  // buffers were read, or frames written

	span       network.ResourceScopeSpan
	memory     int // of the streams' buffers, reserved in span
	streams    map[streamID]*stream
	local      int // how many of streams this side opened
	nextNumber uint64
	incoming   []*stream // not yet accepted
	senders    []*stream // with something to send, in turn
	sending    bool      // the write buffer is being written
	err        error     // why the connection ended
}

// OpenStream does not wait for the peer: the protocol has no acknowledgement.
func (c *conn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	if c.local >= maxStreams || len(c.senders) >= maxSenders {
		return nil, errTooManyStreams
	}
	s := c.newStream(streamID{number: c.nextNumber, local: true})
	c.nextNumber++
	s.owesOpen = true
	s.schedule()
	return s, nil
}

func (c *conn) AcceptStream() (network.MuxedStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && len(c.incoming) == 0 {
		c.acceptable.Wait()
	}
	if c.err != nil {
		return nil, c.err
	}
	return shift(&c.incoming), nil
}

// Close gives what was written a moment to leave, so that an answer can precede a disconnect.
func (c *conn) Close() error {
	c.mu.Lock()
	c.await(flushTimeout, func() bool { return len(c.senders) == 0 && !c.sending })
	c.mu.Unlock()
	c.end(net.ErrClosed)
	c.loops.Wait()
	return nil
}

func (c *conn) CloseWithError(network.ConnErrorCode) error { return c.Close() }

func (c *conn) IsClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

func (c *conn) As(any) bool { return false }

// end fails all streams and closes the underlying connection. The first cause is kept.
func (c *conn) end(cause error) {
	c.mu.Lock()
	if c.err == nil {
		// The cause is not wrapped: an io.EOF would pass for the orderly end of a stream.
		c.err = fmt.Errorf("mplex: %w: connection ended: %v", network.ErrReset, cause)
		for _, s := range c.streams {
			s.interrupt(c.err)
		}
		c.incoming, c.senders = nil, nil
		c.span.Done()
		c.acceptable.Broadcast()
		c.sendable.Broadcast()
		c.progress.Broadcast()
	}
	c.mu.Unlock()
	// This fails whenever a WebSocket peer has left first, which the swarm would log as an error.
	c.closeRaw.Do(func() { _ = c.raw.Close() })
}

// await waits for progress until done holds or the connection ends, and reports whether
// that took less than the timeout. c.mu is held.
func (c *conn) await(timeout time.Duration, done func() bool) bool {
	var d deadline
	d.set(time.Now().Add(timeout), &c.progress)
	defer d.stop()
	for c.err == nil && !done() {
		if d.passed() {
			return false
		}
		c.progress.Wait()
	}
	return true
}

// shift removes the first stream of a queue.
func shift(queue *[]*stream) *stream {
	s := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return s
}
