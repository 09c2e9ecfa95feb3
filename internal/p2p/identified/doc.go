// Package identified waits until a libp2p host advertises all its protocols to its peers.
//
// Peers choose their servers by the protocols in a host's identify response. go-libp2p builds that response from a
// snapshot that it updates in the background, so the response can lack a protocol that was just added. go-libp2p then
// sends an identify push as a correction, but the push can overtake the response, and not every client accepts pushes.
// So a peer that connects too early would not learn of the protocol for as long as it stays connected.
package identified
