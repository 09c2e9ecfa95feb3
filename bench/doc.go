// Package bench drives relays with a fixed workload and records what each message
// cost: counts by node and site, time, CPU, memory, and proof that every message arrived
// once and unaltered. Counts need the build tag msgpathcounters.
//
// Call [Run] with [DefaultOptions], and write its record with package verdict. To measure your own relay,
// implement [Target] and put an [Arm] for it in Options.Arms. [Plans] returns the built-in comparisons.
//
// A session is one call of Run. An arm is one of the variants that a session compares, and a run is one
// measurement of an arm on fresh nodes. A slice is the messages that a run sends without a pause.
// A worker is a process that makes one run.
//
// There are three scenarios. In "micro" received bytes enter one node through relay.Inject,
// without a network; in "macro" one node publishes and another, over loopback TCP, archives,
// syncs and delivers; in "mesh" many nodes publish round-robin and receive duplicates. All run the
// nodes of package node, put together as in production. A path is the variant of the code that the nodes run.
// The path "raw" is bare gossipsub with the same options.
//
// The number of duplicates depends on timing, so the figures of a mesh are noisy samples, per delivery (one
// message at one node). Exact counts, and the cost of a message's first copy, come from a line
// ("zerocopy+line"): the same number of nodes, connected in a chain.
//
// Messages are generated, or come from a [Corpus] that a node has recorded.
//
// Counts are exact and may be compared anywhere. Times may be compared within one session:
// with Options.Worker its runs are processes that alternate in slices of milliseconds. Messages
// are generated between slices, so memory grows only by what the nodes retain.
//
// A slice ends when its last message has been committed and delivered. CPU time runs from the first
// slice to the last, so it includes garbage collection and heartbeats in between. Micro's workers share
// one CPU and move to the next together every four slices, because the CPUs of a shared host differ in speed for
// seconds. To limit memory, macro interleaves baseline with envelope, and zerocopy with raw. The heap
// that a run needs is mapped beforehand, unless Options.Cold is set.
//
// The nodes of a mesh join the topic one after another. gossipsub then grafts every connection at once,
// whereas heartbeats would leave out some, depending on timing. Above degree 6 gossipsub chooses at random, so
// the paths may receive different numbers of copies. A line has at least 8 messages in flight, to keep the CPUs
// as busy as a mesh does, so its latency is not comparable with the mesh's.
//
// Recorded messages are identified by their fields, since a recorded payload has no room for a sequence
// number. They are encoded again, and repeated with later timestamps if a run needs more.
//
// A run in which a message was lost, duplicated or altered is invalid. It is recorded with
// the reason, and has neither counts nor times.
//
// [BaselineOptions] and [SustainedOptions] benchmark the inbox of package delivery, not the relay. They run
// in a fixed order, on SQLite and on PostgreSQL.
//
// This package does not write result files, print tables or judge results; package verdict and the
// msgpath command do. [Run] may be interrupted by its context at any time and leaves nothing running.
package bench
