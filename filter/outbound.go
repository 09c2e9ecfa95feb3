package filter

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// outbound is one stream of pushes to a peer. Many frames may go over it.
type outbound struct {
	stream network.Stream
	ended  chan struct{} // closed when the peer has ended its side
	closed bool          // the peer has closed its side and not reset the stream; set before ended is closed
	forget func() bool   // ends the wait for the context

	deadline time.Time // of writes
}

// allow gives the next write at least d. Each change of the deadline allocates a timer, so it is
// set a little later than that, and serves all pushes of a burst.
func (o *outbound) allow(d time.Duration) error {
	least := time.Now().Add(d)
	if !o.deadline.Before(least) {
		return nil
	}
	o.deadline = least.Add(d / 16)
	return o.stream.SetWriteDeadline(o.deadline)
}

// openStream opens a stream to a connected peer; it dials nobody. The stream is reset
// when ctx ends.
func (s *Server) openStream(ctx context.Context, p peer.ID) (*outbound, error) {
	opening, cancel := context.WithTimeout(network.WithNoDial(ctx, "filter push"), s.opts.Timeout)
	defer cancel()
	st, err := s.host.NewStream(opening, p, PushProtocol)
	if err != nil {
		return nil, err
	}
	o := &outbound{stream: st, ended: make(chan struct{})}
	o.forget = context.AfterFunc(ctx, func() { _ = st.Reset() })
	go func() {
		defer close(o.ended)
		_, err := st.Read(make([]byte, 1)) // a peer never writes to this stream: Read returns at its end
		o.closed = errors.Is(err, io.EOF)
	}()
	return o, nil
}

// endedByPeer returns a channel that is closed when the peer has ended the stream, nil
// if o is nil.
func (o *outbound) endedByPeer() <-chan struct{} {
	if o == nil {
		return nil
	}
	return o.ended
}

// finish ends a stream that the peer has ended. Some peers close their side at once and
// go on reading: closing our side lets them read everything, and a reset would not.
func (o *outbound) finish() {
	if !o.closed {
		o.reset()
		return
	}
	o.forget()
	_ = o.stream.Close()
}

func (o *outbound) reset() {
	if o == nil {
		return
	}
	o.forget()
	_ = o.stream.Reset()
	<-o.ended
}
