// Package operations tests that ordinary operation loses no message.
//
// A seed decides a plan: 3 to 12 nodes in a line, a star or a mesh, their topics, old messages in
// some archives, and a schedule of bursts, overloads, restarts, silent connections, partitions, database
// outages, backups and restores. The nodes are real and run in the test's process, with the defaults
// of relaynode, and dial each other through proxies on loopback. In two plans of three, some links have
// a delay of up to 150 ms and carry 5 to 100 Mbit/s. Shorter than by default are the waits
// of sync and the archive window of some nodes. A plan with an overload has a lower PeerRate.
//
//	make operations                   # seeds 1 to 200
//	make operations FIRST=17 SEEDS=1  # one seed
//	make operations ROUTING=trees     # all nodes with --routing trees
//
// A few seeds run with MSGPATH_SLOW_TESTS. A seed repeats the plan but not the timing, so a failure
// may need several runs to show again. A seed with a node on PostgreSQL is skipped without one.
//
// # What is checked
//
// Archives, at the end and before most restores: each holds exactly the acknowledged messages of its
// node's topics that were seen in any archive since the last restore. After a start, an archive
// holds what it or its backup held.
//
// Gossip, whose losses sync would hide: once the ends of each working link know each other's topics,
// a burst reaches every subscriber that those links connect, and no node drops it before its
// archive. Such bursts follow every fault, and are also published during partitions, silences and
// outages, and while the peers of a node that came back still hold its old connections. Only of a
// burst that is longer than the queues may a forwarding node drop messages, if it counts them. A node
// with the short window may also drop, and must count, the copies that have waited for half of it.
//
// Overload: at twice PeerRate, with a deadline for each call, Publish keeps accepting messages. Those arrive, and no
// archive holds a refused one. Silence: both ends close a silent connection by themselves, and warn.
//
// Each run of a node: the application gets no message twice, the relay's accounts balance, the
// archive refuses no message that arrived within its window, and sync fetches nothing that the node
// must refuse. At the end every node is ready. A run that has published or compared nothing fails.
//
// # Limits
//
// Faults come one after another, except for restarts during a partition; only sync's repair of one
// overlaps with the next. A node always stops in order, even when its peers cannot see that: package
// crashlab kills processes. There are no retention, shared archives, light peers, wrong clocks or
// nodes of earlier releases. A hub has at most 11 leaves, which fit into one mesh.
package operations
