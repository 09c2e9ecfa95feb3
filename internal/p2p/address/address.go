package address

import (
	"net"

	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Of returns the IP address of the peer at the other end of c. For IPv6 it returns only the /56 prefix, because one
// customer of a provider may own all addresses with that prefix.
func Of(c network.Conn) string {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	switch {
	case err != nil:
		return c.RemoteMultiaddr().String()
	case ip.To4() == nil:
		ip = ip.Mask(net.CIDRMask(56, 128))
	}
	return ip.String()
}
