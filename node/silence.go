package node

import (
	"context"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/quic-go/quic-go"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// A connection is dead when no byte has arrived on it for silenceLimit, although both sides ping.
//
// yamux's own keep-alive cannot be used for this. It demands the answer to one ping, and on a busy narrow link
// the ping or its answer waits behind the data. There the receiver still gets the data, and the sender gets the
// receiver's pings, which are at most 10 s apart: that is how long yamux waits for an answer.
//
// Other implementations and earlier releases ping less often. So a write that has waited for room and then succeeds
// counts like bytes that arrive: only the peer's acknowledgements make room. On a silent connection a write
// succeeds at once or never.
const (
	pingInterval = 4 * time.Second

	// silenceLimit is the default archive window and one ping, because the last byte may have come that long before
	// an outage. An earlier close would discard messages that an archive still accepts: TCP backs off, and after
	// an outage of 8 s may retransmit them only at 16 s.
	silenceLimit = WakuArchiveWindow + pingInterval

	silenceCheck = time.Second            // period of the checks
	blockedWrite = 100 * time.Millisecond // a write that takes longer has waited for room
)

// A silenceWatch closes the connections that have gone silent, as behind a NAT that has forgotten them. They would
// swallow messages until the transport times out. It leaves out mplex, which has no ping.
type silenceWatch struct {
	network network.Network
	logger  *slog.Logger
	warning lifecycle.Warning

	conns map[network.Conn]*watchedConn
	work  sync.WaitGroup // closes and pings, which can block
}

type watchedConn struct {
	progress uint64        // at the last check
	quiet    time.Duration // counted in checks, so that a suspension of this process does not count
	reported bool
}

// run checks the connections until ctx ends.
func (w *silenceWatch) run(ctx context.Context) error {
	w.conns = make(map[network.Conn]*watchedConn)
	defer w.work.Wait()
	for lifecycle.Sleep(ctx, silenceCheck) == nil {
		for _, c := range w.network.Conns() {
			if w.conns[c] == nil {
				w.conns[c] = new(watchedConn)
			}
		}
		for c, state := range w.conns {
			closed := c.IsClosed()
			w.check(ctx, c, state, closed)
			if closed {
				delete(w.conns, c)
			}
		}
	}
	return nil
}

func (w *silenceWatch) check(ctx context.Context, c network.Conn, state *watchedConn, closed bool) {
	var (
		metered  *meteredConn
		overQUIC *quic.Conn
		progress uint64 // bytes that show the peer to be alive
		timedOut bool   // yamux has closed the connection, because it took no more bytes
	)
	switch {
	case state.reported:
		return
	case c.As(&metered):
		progress = metered.progress.Load()
		timedOut = metered.timedOut.Load()
	case c.As(&overQUIC):
		progress = overQUIC.ConnectionStats().BytesReceived
	default:
		return
	}
	state.quiet += silenceCheck
	if progress != state.progress {
		state.progress = progress
		state.quiet = 0
	}

	// The peer may notice first and connect again. Then staleConns closes this connection before the limit.
	diedSilent := timedOut || closed && state.quiet > 2*pingInterval
	switch {
	case diedSilent || state.quiet >= silenceLimit:
		state.reported = true
		w.work.Go(func() { _ = c.Close() })
		if n := w.warning.Due(); n > 0 {
			w.logger.Warn("connection is silent and was closed: messages in flight may be lost",
				"peer", c.RemotePeer(), "address", c.RemoteMultiaddr(), "silent_for", state.quiet, "connections", n)
		}
	case overQUIC != nil && state.quiet == pingInterval: // libp2p has QUIC ping only every 15 s
		w.work.Go(func() { answers(ctx, c, silenceLimit) })
	}
}

// meterYamux is the option that lets a silenceWatch see the traffic of yamux connections. It follows the
// options that name the multiplexers.
func meterYamux(cfg *libp2p.Config) error {
	for i, m := range cfg.Muxers {
		if m.ID == yamux.ID {
			cfg.Muxers[i].Muxer = meteredMuxer{m.Muxer}
		}
	}
	return nil
}

type meteredMuxer struct{ network.Multiplexer }

func (m meteredMuxer) NewConn(c net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	metered := &meteredConn{Conn: c}
	muxed, err := m.Multiplexer.NewConn(metered, isServer, scope)
	if err != nil {
		return nil, err
	}
	return meteredSession{MuxedConn: muxed, conn: metered}, nil
}

// A meteredSession gives its meteredConn to network.Conn.As.
type meteredSession struct {
	network.MuxedConn
	conn *meteredConn
}

func (s meteredSession) As(target any) bool {
	if conn, ok := target.(**meteredConn); ok {
		*conn = s.conn
		return true
	}
	return s.MuxedConn.As(target)
}

// A meteredConn is the connection below a multiplexer.
type meteredConn struct {
	net.Conn
	progress atomic.Uint64 // bytes that were read, or written after a wait for room
	timedOut atomic.Bool   // a write has passed its deadline
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.progress.Add(uint64(n))
	return n, err
}

func (c *meteredConn) Write(b []byte) (int, error) {
	began := time.Now()
	n, err := c.Conn.Write(b)
	if err == nil && time.Since(began) > blockedWrite {
		c.progress.Add(uint64(n))
	}
	if err != nil && os.IsTimeout(err) {
		c.timedOut.Store(true)
	}
	return n, err
}
