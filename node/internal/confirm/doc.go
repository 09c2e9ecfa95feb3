// Package confirm is the protocol by which a sender learns that a peer's archive holds its messages,
// and hands over those that gossip has lost. protocol.go has the grammar.
//
// A [Client] asks the peers that store for the consumers. A [Server] answers from an [Archive]. It
// confirms a message only if it is on the disk and store-sync would give it to a consumer, or if the
// node's own [Inbox] has accepted it.
//
// Store sync cannot do this job: it leaves out the newest messages and limits its sessions, which would
// throttle a bounded outbox. Only a node that syncs serves the protocol, because a consumer must be
// able to fetch what was confirmed.
//
// A message stamped more than a minute ahead is confirmed only when its time has come.
package confirm
