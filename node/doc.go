// Package node builds one running relay node out of the packages below it: a
// libp2p host, the relay, an archive, the sync set, the filter for light peers, the
// application's outbox and inbox, a recording, and the metrics of them all.
//
// path.go lists the consumers of an accepted message in order: the recording, the
// archive and, once the message is committed, the sync set, the filter, the inbox and
// the application's stages. An ephemeral message is not stored and not in the sync set; the
// others get it. The application's stages get one message at a time. If they are too
// slow they miss messages, which are counted; the other consumers miss none.
//
// # Run and Close
//
// [New] checks the options and starts nothing. [Node.Run] opens the host and
// the archive, fills the sync set with the archive's messages, joins the topics, closes
// the channel of [Node.Ready], dials the configured peers, and dials those again that it
// loses. It blocks until its context ends or [Node.Close] is called. Then the parts stop
// in the order of a message's path, each when it has finished its work: no accepted
// message is lost. A Node runs once. Close returns nil when everything is free.
//
// Run returns nil after an orderly stop, and an error when a part failed: a
// node never goes on without its archive. After a failed insert it does go on: the
// message is logged and counted as dropped, and the node is not ready until an insert
// works again ([Node.Handler]).
//
// # A wrong clock
//
// When all messages of peers have been outside Options.ArchiveWindow for 10 s, the node asks up to 16
// neighbours for their time. It is not ready while at least two of them, and more than half of
// those that answer, are outside the window on one side. It is ready again when a message arrives
// inside the window, when the neighbours agree with its clock, or after a minute without messages.
//
// # An archive for several nodes
//
// Nodes may share an archive in PostgreSQL. The first of them stores a message, and each
// delivers it once: a node remembers the last 65,536 messages that it has handled. A copy
// that comes later, or after a restart, is delivered again. While the server is away, the
// node is not ready and messages wait in its queues. Messages that find a queue full are
// dropped and counted, and so are those that the archive gives up on after a minute.
//
// Before a comparison, a node rereads its keys if the number of rows shows that others have changed the
// archive. These scans take at most a thirtieth of its time.
//
// # Store sync
//
// With Options.Sync the node answers peers that compare their archives with its own, and
// fetches messages that only they have. These pass validators, archive and stages. With
// an interval it also begins comparisons itself: see package storesync/p2p. A node that syncs tells
// senders which of their messages it has stored, and takes lost ones from them at Relay.PeerRate.
//
// # Outbox and inbox
//
// With Options.Delivery an application writes messages in its own transactions, and handles
// each message that comes in once: see package delivery. While no peer is subscribed to a
// topic, its messages wait. An application that handles a topic on which it publishes gets its
// own messages too.
//
// With an archive the node syncs, and a published message stays in the outbox until a peer in
// Options.ConfirmPeers, by default in Options.Peers, has it in an archive that it serves by
// store sync. The node asks ten times a second, and gives the peer directly what gossip has lost.
// While no such peer is connected, messages are published without a bound and stay unconfirmed; the
// node warns, by the default logger of log/slog if it has no other.
//
// The inbox gets each archived message on a topic with a handler, in the order of their commits.
// After a start the node looks for the receipt of each archived message, before the retention's
// first pass, and does so regularly if other nodes write to the archive.
//
// # A Waku network
//
// With Options.Waku the node relays by Waku's rules, exchanges metadata with its peers, serves filter and
// light push, and store if it has an archive. The filter and the application's stages then come before the
// archive: they also get messages that it refuses or has already, and do not wait for its database. An
// archive whose queue is full for 2 s misses messages until it moves again. They are counted, and the
// node is not ready meanwhile. Waku's own nodes neither tell the time nor sync nor confirm messages.
//
// # Limits
//
// Messages, queues and their defaults are those of packages relay and archive. A lost
// or unreachable peer is redialed after 1 s, 2 s, 4 s and then every 8 s, each give or take a fifth.
// A connection over yamux or QUIC that has been silent for 13 s is closed, with a warning. The sync set takes 40 to 80 bytes of memory a message, and
// the node is not ready before it is filled. Connections beyond Options.ConnsPerIP and
// Options.MaxConns are refused, counted and logged.
//
// The package does not read a configuration file, print, or handle signals: the command
// does. It finds no peers beyond the configured ones.
package node
