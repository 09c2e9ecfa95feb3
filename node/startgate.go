package node

import (
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// startGate is a connection gater that refuses inbound connections until the channel, Node.Ready, is closed. A node
// listens before it opens its archive, which can take a long time. A Waku client that connected meanwhile would learn
// from the identify protocol that the node offers no services.
type startGate <-chan struct{}

func (g startGate) InterceptAccept(network.ConnMultiaddrs) bool { return isClosed(g) }

func (startGate) InterceptPeerDial(peer.ID) bool                      { return true }
func (startGate) InterceptAddrDial(peer.ID, multiaddr.Multiaddr) bool { return true }

func (startGate) InterceptSecured(network.Direction, peer.ID, network.ConnMultiaddrs) bool {
	return true
}

func (startGate) InterceptUpgraded(network.Conn) (bool, control.DisconnectReason) { return true, 0 }
