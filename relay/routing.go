package relay

import "fmt"

// A Routing says which peers in the mesh get a copy of a message that a node forwards.
type Routing uint8

const (
	// RoutingGossipsub sends the message to all peers in the mesh.
	RoutingGossipsub Routing = iota
	// RoutingTrees sends the message along a tree for each publisher, so that a node receives about one copy and not
	// five. See Trees in the package comment for the cost. It cannot be used with NetworkWaku.
	RoutingTrees
)

var routingNames = [...]string{RoutingGossipsub: "gossipsub", RoutingTrees: "trees"}

// ParseRouting returns the routing called name: "gossipsub" or "trees".
func ParseRouting(name string) (Routing, error) {
	for r, known := range routingNames {
		if known == name {
			return Routing(r), nil
		}
	}
	return 0, fmt.Errorf("relay: parse routing %q: want gossipsub or trees", name)
}

// String returns the name of the routing, as ParseRouting takes it.
func (r Routing) String() string {
	if int(r) < len(routingNames) {
		return routingNames[r]
	}
	return fmt.Sprintf("Routing(%d)", uint8(r))
}
