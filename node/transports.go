package node

import (
	"crypto/tls"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/transport"
	quic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/p2p/transport/tcpreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
)

// transports returns the option that adds the TCP, QUIC and WebSocket transports. The constructors below apply the
// transports' own options, because passing those to libp2p.Transport would leak memory: for each host, libp2p would
// create struct types with a random tag, and package reflect never frees a type.
func transports(listenTLS *tls.Config) libp2p.Option {
	newTCP := func(u transport.Upgrader, r network.ResourceManager, shared *tcpreuse.ConnMgr) (*tcp.TcpTransport, error) {
		// With port reuse two processes could listen on one port, and each would get
		// some of the other's connections without an error.
		return tcp.NewTCPTransport(u, r, shared, tcp.DisableReuseport())
	}
	newWebSocket := func(u transport.Upgrader, r network.ResourceManager, shared *tcpreuse.ConnMgr) (*websocket.WebsocketTransport, error) {
		return websocket.New(u, r, shared, websocket.WithTLSConfig(listenTLS))
	}
	return libp2p.ChainOptions(libp2p.Transport(newTCP), libp2p.Transport(quic.NewTransport), libp2p.Transport(newWebSocket))
}
