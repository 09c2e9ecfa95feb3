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
	maxStreams = 1024 // open streams that each side may have opened

	// maxSenders bounds conn.senders. maxStreams does not, because a stream that has ended stays in that queue until
	// its last frame is sent.
	maxSenders = 4 * maxStreams

	flushTimeout = 100 * time.Millisecond // how long Close waits for pending frames to be written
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
	if err := span.ReserveMemory(readBufferSize+writeBufferSize, network.ReservationPriorityAlways); err != nil {
		span.Done()
		return nil, fmt.Errorf("mplex: reserve buffers: %w", err)
	}
	c := &conn{raw: nc, span: span, streams: make(map[streamID]*stream)}
	c.incomingGrew.L, c.sendersGrew.L, c.progress.L = &c.mu, &c.mu, &c.mu
	c.loops.Go(func() { c.end(c.receive()) })
	c.loops.Go(func() { c.end(c.send()) })
	return c, nil
}

type conn struct {
	raw      net.Conn
	closeRaw sync.Once
	loops    sync.WaitGroup

	mu           sync.Mutex // guards the streams too; never held during I/O
	incomingGrew sync.Cond
	sendersGrew  sync.Cond
	progress     sync.Cond // signalled when buffer memory is released or frames are written

	span         network.ResourceScopeSpan
	memory       int // bytes in the streams' receive buffers, reserved in span
	streams      map[streamID]*stream
	localStreams int // how many entries of streams this side opened
	nextNumber   uint64
	incoming     []*stream // streams that the peer opened and AcceptStream has not yet returned
	senders      []*stream // streams with something to send, in the order of their turns
	sending      bool      // the write buffer is being written
	err          error     // why the connection ended
}

// OpenStream opens a stream. It does not wait for the peer, because the protocol has no acknowledgement.
func (c *conn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	if c.localStreams >= maxStreams || len(c.senders) >= maxSenders {
		return nil, errTooManyStreams
	}
	s := c.newStream(streamID{number: c.nextNumber, local: true})
	c.nextNumber++
	s.openPending = true
	s.schedule()
	return s, nil
}

func (c *conn) AcceptStream() (network.MuxedStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && len(c.incoming) == 0 {
		c.incomingGrew.Wait()
	}
	if c.err != nil {
		return nil, c.err
	}
	return popFront(&c.incoming), nil
}

// Close ends the connection. It first waits up to flushTimeout for pending frames to be written, so that an answer
// can precede a disconnect.
func (c *conn) Close() error {
	c.mu.Lock()
	c.awaitProgress(flushTimeout, func() bool { return len(c.senders) == 0 && !c.sending })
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
		c.incomingGrew.Broadcast()
		c.sendersGrew.Broadcast()
		c.progress.Broadcast()
	}
	c.mu.Unlock()
	// Close's error is dropped. It occurs whenever a WebSocket peer has left first, and the swarm would log it.
	c.closeRaw.Do(func() { _ = c.raw.Close() })
}

// awaitProgress waits on c.progress until done returns true or the connection ends. It returns false if
// the timeout passes first. c.mu is held.
func (c *conn) awaitProgress(timeout time.Duration, done func() bool) bool {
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

// popFront removes and returns the first stream of a queue.
func popFront(queue *[]*stream) *stream {
	s := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return s
}
