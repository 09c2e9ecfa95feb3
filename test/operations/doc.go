// Package operations tests that ordinary operation loses no message.
//
// A seed determines a plan: 3 to 12 nodes in a line, a star or a mesh, their topics, old messages in
// some archives, and a schedule of bursts, overloads, restarts, silent connections, partitions, database
// outages, backups and restores. A silent connection stops carrying bytes without being closed. The nodes are real and
// run in the test's process, with the defaults of relaynode, and dial each other through proxies on loopback. In two
// plans out of three, some links have a delay of up to 150 ms and carry 5 to 100 Mbit/s. Unlike relaynode, the nodes
// have shorter waits in store sync, and some have a short ArchiveWindow. A plan with an overload has a lower PeerRate.
//
//	make operations                   # seeds 1 to 200
//	make operations FIRST=17 SEEDS=1  # one seed
//	make operations ROUTING=trees     # all nodes with --routing trees
//
// A few seeds run with MSGPATH_SLOW_TESTS. A seed repeats the plan but not the timing, so a failure
// may need several runs to show again. A seed with a node on PostgreSQL is skipped if PostgreSQL is not installed.
//
// # What is checked
//
// Archives are checked at the end and before most restores. Each must hold exactly the acknowledged messages of its
// node's topics that were seen in any archive since the last restore. After a node starts, its archive must
// hold what it or its backup held before.
//
// Gossip is checked separately, because store sync would hide its losses. Once the two ends of each working link know
// each other's topics, a burst must reach every subscriber that those links connect, and no node may drop a message
// before it is archived. Such bursts are published after every fault, during partitions, silences and outages, and
// while the peers of a restarted node still hold its old connections. There are two exceptions, and in both the node
// must count what it drops. A forwarding node may drop messages of a burst that is longer than its queues. A node
// with the short ArchiveWindow may drop outgoing copies that have waited for half of that window.
//
// In an overload, Publish is called at twice PeerRate, with a deadline for each call, and must keep accepting messages.
// The accepted messages must arrive, and no archive may hold a refused one. Both ends of a silent connection must close
// it by themselves, and log a warning.
//
// In each run of a node, from start to stop, the application must get no message twice, the relay must account for
// every message that it took in, the archive must refuse no message that arrived within its window, and sync must
// fetch nothing that the node has to refuse. At the end every node must be ready. A seed fails if it has published or
// compared nothing.
//
// # Limits
//
// Faults come one after another, except for restarts during a partition; only sync's repair of one fault
// overlaps with the next fault. A node always shuts down cleanly, even when its peers cannot see that: package
// crashlab kills processes. There are no retention, shared archives, light peers, wrong clocks or
// nodes of earlier releases. The hub of a star has at most 11 leaves, which fit into one gossipsub mesh.
package operations
