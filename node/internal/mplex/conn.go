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
	maxStreams = 1024 // limit on open streams, counted separately for those that each side has opened

	// maxSendQueueLen bounds conn.sendQueue. maxStreams does not, because a stream that has ended stays in that queue
	// until its last frame is sent.
	maxSendQueueLen = 4 * maxStreams

	flushTimeout = 100 * time.Millisecond // how long Close waits for pending frames to be written
)

var errTooManyStreams = errors.New("mplex: open stream: too many streams")

// Transport is a network.Multiplexer.
type Transport struct{}

// NewConn multiplexes streams over nc. With a nil scope, the connection's own memory limits still apply, but its
// memory is not reserved with a resource manager.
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
	c.acceptQueueGrew.L = &c.mu
	c.sendQueueGrew.L = &c.mu
	c.progress.L = &c.mu
	c.loops.Go(func() { c.end(c.receive()) })
	c.loops.Go(func() { c.end(c.send()) })
	return c, nil
}

type conn struct {
	raw          net.Conn
	closeRawOnce sync.Once
	loops        sync.WaitGroup // the goroutines that run receive and send

	mu              sync.Mutex // guards the fields below and those of every stream; never held during I/O
	acceptQueueGrew sync.Cond
	sendQueueGrew   sync.Cond
	progress        sync.Cond // signalled when buffer memory is released or frames are written

	span             network.ResourceScopeSpan // the connection's account with libp2p's resource manager
	reservedMemory   int                       // bytes in the streams' receive buffers, reserved in span
	streams          map[streamID]*stream
	numLocalStreams  int // how many entries of streams this side opened
	nextStreamNumber uint64
	acceptQueue      []*stream // streams that the peer opened and AcceptStream has not yet returned
	sendQueue        []*stream // streams with something to send, served round-robin
	sending          bool      // send is writing frames to raw
	err              error     // why the connection ended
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
	if c.numLocalStreams >= maxStreams || len(c.sendQueue) >= maxSendQueueLen {
		return nil, errTooManyStreams
	}
	s := c.newStream(streamID{number: c.nextStreamNumber, local: true})
	c.nextStreamNumber++
	s.openPending = true
	s.schedule()
	return s, nil
}

func (c *conn) AcceptStream() (network.MuxedStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && len(c.acceptQueue) == 0 {
		c.acceptQueueGrew.Wait()
	}
	if c.err != nil {
		return nil, c.err
	}
	return popFront(&c.acceptQueue), nil
}

// Close ends the connection. It first waits up to flushTimeout for pending frames to be written, so that a response
// written just before Close is still sent.
func (c *conn) Close() error {
	c.mu.Lock()
	c.awaitProgress(flushTimeout, func() bool { return len(c.sendQueue) == 0 && !c.sending })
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
		// The cause is not wrapped, because a caller could mistake an io.EOF for the normal end of a stream.
		c.err = fmt.Errorf("mplex: %w: connection ended: %v", network.ErrReset, cause)
		for _, s := range c.streams {
			s.interrupt(c.err)
		}
		c.acceptQueue, c.sendQueue = nil, nil
		c.span.Done()
		c.acceptQueueGrew.Broadcast()
		c.sendQueueGrew.Broadcast()
		c.progress.Broadcast()
	}
	c.mu.Unlock()
	// The error is dropped: Close fails whenever a WebSocket peer has left first, and libp2p's swarm would log that.
	c.closeRawOnce.Do(func() { _ = c.raw.Close() })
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
