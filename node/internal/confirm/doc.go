// Package confirm is the protocol by which a sender learns that a peer's archive holds its messages,
// and resends the messages that gossip has lost. protocol.go has the grammar.
//
// A [Client] asks the peers that archive messages for the consumers. A [Server] answers from an [Archive]. It
// confirms a message only if the message is on the disk and store-sync would give it to a consumer, or if the
// node's own [Inbox] has accepted it.
//
// Store sync cannot do this job: it leaves out the newest messages and limits its sessions, which would
// throttle a bounded outbox. Only a node that runs store sync serves the protocol, because a consumer must be
// able to fetch what was confirmed.
//
// The archive's copy of a message counts only once its timestamp is no more than a minute in the future.
package confirm
