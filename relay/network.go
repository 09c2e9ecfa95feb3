package relay

import "fmt"

// A Network is a set of gossip rules that all nodes of a network share: the message id, the
// mesh parameters, peer scoring and what a valid message is.
type Network uint8

const (
	// NetworkMsgpath is this project's own network.
	NetworkMsgpath Network = iota
	// NetworkWaku follows 11/WAKU2-RELAY as nwaku and go-waku implement it. Its peer scores
	// apply with PeerRateOff too.
	NetworkWaku
)

var networkNames = [...]string{NetworkMsgpath: "msgpath", NetworkWaku: "waku"}

// ParseNetwork returns the network called name: "msgpath" or "waku".
func ParseNetwork(name string) (Network, error) {
	for n, known := range networkNames {
		if known == name {
			return Network(n), nil
		}
	}
	return 0, fmt.Errorf("relay: parse network %q: want msgpath or waku", name)
}

// String returns the name of the network, as ParseNetwork takes it.
func (n Network) String() string {
	if int(n) < len(networkNames) {
		return networkNames[n]
	}
	return fmt.Sprintf("Network(%d)", uint8(n))
}
