// Package operations tests that ordinary operation loses no message.
//
// A random seed determines a test plan: 3 to 12 nodes in a line, a star or a mesh, their topics, old messages in some
// archives, and a schedule of events. The events are bursts of messages, overloads, restarts, silent connections,
// partitions, database outages, failing reads of the disk, backups and restores. A silent connection stops carrying
// bytes without being closed.
// In an outage PostgreSQL stops, or a database's calls block, or they fail, or only its inserts fail, as on a full disk.
// The nodes are real, run in the test's process, and dial each other through proxies on loopback. In two plans out of
// three, some links have a delay of up to 150 ms and carry 5 to 100 Mbit/s.
//
// The nodes have the defaults of relaynode, with three exceptions. Store sync has shorter waits. Some nodes have a
// short ArchiveWindow, the age at which an archive refuses a message. A plan with an overload lowers PeerRate, the
// limit on the rate of a peer's messages and of Publish calls.
//
//	make operations                   # seeds 1 to 200
//	make operations FIRST=17 SEEDS=1  # one seed
//	make operations ROUTING=trees     # all nodes with --routing trees
//
// If MSGPATH_SLOW_TESTS is set, go test runs a few seeds. The same seed gives the same plan but not the same timing, so
// a failure may need several runs to show again. A plan that needs PostgreSQL is skipped if that is not installed.
//
// # What is checked
//
// Archives are checked at the end and before most restores. Each must hold exactly those messages of its node's topics
// that were acknowledged (Publish succeeded, or they are the plan's old messages) and were seen in some archive since
// the last restore. After a node starts, its archive must hold what it held before, or what the restored backup held.
//
// Gossip is checked separately, because store sync would repair its losses and so hide them. The test waits until the
// two ends of each working link know each other's topics, and publishes a burst. The burst must reach every subscriber
// that those links connect, and no node may drop a message before it is archived. This check runs after every fault,
// during partitions, silent connections and outages, and while the peers of a restarted node still hold its old
// connections. Two kinds of drop are allowed, if the node counts them. A forwarding node may drop messages of a burst
// that is longer than its queues. A node with the short ArchiveWindow may drop a message that has waited for half of
// that window to be sent to a peer.
//
// In an overload, Publish is called at twice PeerRate, with a deadline for each call, and must keep accepting messages.
// The accepted messages must arrive, and no archive may hold a refused one. Both ends of a silent connection must close
// it by themselves, and log a warning.
//
// While some reads of a SQLite archive fail, each query must fail or return all that the archive held before. Afterwards
// the archive must still hold those messages.
//
// When a node stops, its counts since its start are checked:
//
//   - The application got no message twice.
//   - The relay counted every message that it took in as delivered, already known, rejected or dropped.
//   - The archive refused no message that arrived within the ArchiveWindow, and dropped none that it had accepted.
//   - The archive deleted no message as damaged.
//   - Store sync fetched no message that the node had to refuse.
//
// At the end every node must be ready. A seed also fails if it has published or compared no messages.
//
// # Limits
//
// Faults come one after another, except for restarts during a partition. Store sync may still be repairing one fault
// when the next begins. A node always shuts down cleanly, even when its peers cannot see that; killing processes is
// left to package crashlab. The plans have no retention, shared archives, light peers, wrong clocks or nodes of
// earlier releases. The hub of a star has at most 11 leaves, which fit into one gossipsub mesh.
package operations
