// Package confirm is the protocol by which a sender learns that a peer's archive holds its messages,
// and hands over those that gossip has lost. protocol.go has the grammar.
//
// A [Client] asks the peers that store for the consumers. A [Server] answers from an [Archive]. It
// confirms a message only if it is on the disk and store-sync would give it to a consumer, or if the
// node's own [Inbox] has accepted it.
package confirm
