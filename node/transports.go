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

// transports returns the option that adds the TCP, QUIC and WebSocket transports. The constructors apply their own
// options. For options passed to libp2p.Transport, each host would create types with a random tag, which package
// reflect never frees.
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
