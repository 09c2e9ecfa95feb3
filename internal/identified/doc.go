// Package identified waits until a libp2p host advertises all its protocols to its peers.
//
// Peers choose their servers by the protocols in a host's identify response. go-libp2p answers from a
// snapshot that it updates in the background, and corrects an outdated response with a push. But the
// push can overtake the response, and not every client accepts pushes. A peer that connects too early
// would miss a service for as long as it stays connected.
package identified
