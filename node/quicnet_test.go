package node

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/testutils/simnet"
)

// nwakuStreams is how many streams nwaku allows on a QUIC connection.
const nwakuStreams = 100

// A quicNetwork carries real QUIC in virtual time. Use it under p2ptest.Simulate.
type quicNetwork struct {
	t        *testing.T
	packets  *simnet.Simnet
	lastPort int
}

func newQUICNetwork(t *testing.T) *quicNetwork {
	n := &quicNetwork{t: t, packets: &simnet.Simnet{Router: new(simnet.PerfectRouter)}}
	t.Cleanup(func() { _ = n.packets.Close() })
	return n
}

// run runs a node that listens on the network. If leaksStreams is set, its outbound connections are leakyConns.
func (n *quicNetwork) run(o Options, leaksStreams bool) *running {
	n.t.Helper()
	n.lastPort++
	address := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: n.lastPort}
	link := simnet.LinkSettings{MTU: 1500}
	listenUDP := func(string, *net.UDPAddr) (net.PacketConn, error) {
		settings := simnet.NodeBiDiLinkSettings{Downlink: link, Uplink: link, Latency: 5 * time.Millisecond}
		return n.packets.NewEndpoint(address, settings), nil
	}
	sourceIP := func() (quicreuse.SourceIPSelector, error) { return fixedSource(address.IP), nil }
	manager, err := quicreuse.NewConnManager(quic.StatelessResetKey{}, quic.TokenGeneratorKey{},
		quicreuse.OverrideListenUDP(listenUDP), quicreuse.OverrideSourceIPSelector(sourceIP))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = manager.Close() })
	newTransport := func(key crypto.PrivKey, resources network.ResourceManager) (transport.Transport, error) {
		plain, err := libp2pquic.NewTransport(key, manager, nil, nil, resources)
		if !leaksStreams {
			return plain, err
		}
		manager.ClientConfig().MaxIncomingStreams = nwakuStreams
		return leakyTransport{plain}, err
	}

	o.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"}
	created, err := New(o)
	if err != nil {
		n.t.Fatal(err)
	}
	return runNodeOn(n.t, created, func(cfg *libp2p.Config) error {
		cfg.Transports = nil
		return cfg.Apply(libp2p.Transport(newTransport))
	})
}

type fixedSource net.IP

func (s fixedSource) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) {
	return net.IP(s), nil
}

type leakyTransport struct{ transport.Transport }

func (t leakyTransport) Dial(ctx context.Context, to multiaddr.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	c, err := t.Transport.Dial(ctx, to, p)
	if err != nil {
		return nil, err
	}
	leaky := leakyConn{CapableConn: c}
	c.As(&leaky.quic)
	return leaky, nil
}

// A leakyConn behaves like nwaku's: it grants its peer a further stream for each that the peer closes, and none for a
// stream that the peer resets.
type leakyConn struct {
	transport.CapableConn
	quic *quic.Conn
}

func (c leakyConn) AcceptStream() (network.MuxedStream, error) {
	s, err := c.quic.AcceptStream(context.Background())
	if err != nil {
		return nil, err
	}
	return &leakyStream{Stream: s}, nil
}

type leakyStream struct {
	*quic.Stream
	draining sync.Once
}

// CloseRead reads the stream to its end in the background, to learn whether the peer closes or resets it.
func (s *leakyStream) CloseRead() error {
	s.draining.Do(func() {
		go func() {
			_ = s.SetReadDeadline(time.Time{})
			if _, err := io.Copy(io.Discard, s.Stream); err == nil {
				s.ReleaseStreamCredit()
			}
		}()
	})
	return nil
}

func (s *leakyStream) CloseWrite() error { return s.Stream.Close() }

func (s *leakyStream) Close() error {
	_ = s.CloseRead()
	return s.CloseWrite()
}

func (s *leakyStream) Reset() error { return s.ResetWithError(0) }

func (s *leakyStream) ResetWithError(code network.StreamErrorCode) error {
	s.CancelWrite(quic.StreamErrorCode(code))
	return s.CloseRead()
}
