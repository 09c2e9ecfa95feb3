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
		named, err := protocols(h)
		if err != nil {
			return fmt.Errorf("read own identify response: %w", err)
		}
		if !slices.ContainsFunc(h.Mux().Protocols(), func(p protocol.ID) bool { return !slices.Contains(named, string(p)) }) {
			return nil
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// protocols asks the host's identify handler as a peer would: the snapshot is not exported,
// and a host cannot dial itself.
func protocols(h host.Host) ([]string, error) {
	var response bytes.Buffer
	s := &ownStream{in: strings.NewReader("\x13/multistream/1.0.0\n\x0f" + identify.ID + "\n"), out: &response}
	p, handle, err := h.Mux().Negotiate(s)
	if err != nil {
		return nil, err
	}
	response.Reset() // of the negotiation
	if err := handle(p, s); err != nil {
		return nil, err
	}
	var m identifypb.Identify
	err = protodelim.UnmarshalFrom(&response, &m) //msgpath:uncounted not a relayed message
	return m.GetProtocols(), err
}

// ownStream has the methods of a stream that the identify handler calls.
type ownStream struct {
	network.Stream
	in  io.Reader
	out io.Writer
}

func (s *ownStream) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s *ownStream) Write(b []byte) (int, error) { return s.out.Write(b) }
func (*ownStream) Close() error                  { return nil }
func (*ownStream) Scope() network.StreamScope    { return &network.NullScope{} }
func (*ownStream) Conn() network.Conn            { return ownConn{} }

type ownConn struct{ network.Conn }

var ownAddress = multiaddr.StringCast("/ip4/127.0.0.1")

func (ownConn) RemotePeer() peer.ID                  { return "" }
func (ownConn) LocalMultiaddr() multiaddr.Multiaddr  { return ownAddress }
func (ownConn) RemoteMultiaddr() multiaddr.Multiaddr { return ownAddress }
