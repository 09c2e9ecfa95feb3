package identified

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/multiformats/go-multiaddr"
	"google.golang.org/protobuf/encoding/protodelim"
)

// Await waits until the host's identify response has all protocols that the host handles.
func Await(ctx context.Context, h host.Host) error {
	for tick := time.Tick(time.Millisecond); ; {
		advertised, err := advertisedProtocols(h)
		if err != nil {
			return fmt.Errorf("read own identify response: %w", err)
		}
		if !slices.ContainsFunc(h.Mux().Protocols(), func(p protocol.ID) bool {
			return !slices.Contains(advertised, string(p))
		}) {
			return nil
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// advertisedProtocols returns the protocols in h's identify response. It calls the identify handler with a fake
// stream, because go-libp2p does not export its snapshot of the protocols, and a host cannot dial itself.
func advertisedProtocols(h host.Host) ([]string, error) {
	var response bytes.Buffer
	s := &fakeStream{in: strings.NewReader("\x13/multistream/1.0.0\n\x0f" + identify.ID + "\n"), out: &response}
	p, handle, err := h.Mux().Negotiate(s)
	if err != nil {
		return nil, err
	}
	response.Reset() // discards what Negotiate has written
	if err := handle(p, s); err != nil {
		return nil, err
	}
	var m identifypb.Identify
	err = protodelim.UnmarshalFrom(&response, &m) //msgpath:uncounted not a relayed message
	return m.GetProtocols(), err
}

// fakeStream implements only those methods of network.Stream that the identify handler calls.
type fakeStream struct {
	network.Stream
	in  io.Reader
	out io.Writer
}

func (s *fakeStream) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s *fakeStream) Write(b []byte) (int, error) { return s.out.Write(b) }
func (*fakeStream) Close() error                  { return nil }
func (*fakeStream) Scope() network.StreamScope    { return &network.NullScope{} }
func (*fakeStream) Conn() network.Conn            { return fakeConn{} }

type fakeConn struct{ network.Conn }

var loopbackAddr = multiaddr.StringCast("/ip4/127.0.0.1")

func (fakeConn) RemotePeer() peer.ID                  { return "" }
func (fakeConn) LocalMultiaddr() multiaddr.Multiaddr  { return loopbackAddr }
func (fakeConn) RemoteMultiaddr() multiaddr.Multiaddr { return loopbackAddr }
