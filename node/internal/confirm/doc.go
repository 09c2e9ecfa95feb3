// Package confirm is the protocol by which a sender learns that a peer's archive holds its messages,
// and resends the messages that gossip has lost. protocol.go has the grammar.
//
// A consumer is an application that handles the messages. It fetches those that it has missed from an archive, by the
// store-sync protocol. A [Client] asks the peers that keep such archives, and a [Server] answers from an [Archive].
// The Server confirms a message only if the message is on the disk and store-sync would give it to a consumer, or if
// a consumer on the Server's own node has accepted it into its [Inbox].
//
// Store-sync itself is too slow for confirmations. It leaves out the newest messages and limits its sessions, which
// would hold up a sender that caps its number of unconfirmed messages. Only a node that runs store-sync serves this
// protocol, because a consumer must be able to fetch what was confirmed.
//
// A message whose timestamp is more than a minute in the future is not yet confirmed by being in the archive.
package confirm
