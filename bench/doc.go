// Package bench drives relays with a fixed workload and records what each message
// cost: counts by node and site, time, CPU, memory, and proof that every message arrived
// once and unaltered. Counts need the build tag msgpathcounters.
//
// Call [Run] with [DefaultOptions], and write its record with package verdict. To measure your own relay,
// implement [Target] and put an [Arm] for it in Options.Arms. [Plans] returns the built-in comparisons.
//
// There are three scenarios. In "micro" received bytes enter one node through relay.Inject,
// without a network; in "macro" one node publishes and another, over loopback TCP, archives,
// syncs and delivers; in "mesh" many nodes publish round-robin and receive duplicates. All run the
// nodes of package node, put together as in production. The path "raw" is bare gossipsub with
// the same options.
//
// The number of duplicates depends on timing, so a mesh has only samples, per delivery. Its exact
// counts, and the cost of the first copy, come from as many nodes in a line ("zerocopy+line").
//
// Messages are generated, or come from a [Corpus] that a node has recorded.
//
// Counts are exact and may be compared anywhere. Times may be compared within one session:
// with Options.Worker its runs are processes that alternate in slices of milliseconds. Messages
// are generated between slices, so memory grows only by what the nodes retain.
//
// A slice ends when its last message has been committed and delivered. CPU time runs from the first
// slice to the last, so it includes garbage collection and heartbeats in between. Micro's workers share
// one CPU and move on together every four slices, because the CPUs of a shared host differ in speed for
// seconds. To limit memory, macro interleaves baseline with envelope, and zerocopy with raw. The heap
// that a run needs is mapped beforehand, unless the run is cold.
//
// The nodes of a mesh join the topic one after another. gossipsub then grafts every connection at once,
// whereas heartbeats would leave out some, depending on timing. Above degree 6 it chooses at random, so
// the paths may receive different numbers of copies. A line has 8 messages in flight, to keep the CPUs
// as busy as a mesh does, so its latency is not comparable.
//
// Recorded messages are told apart by their fields, since a foreign payload has no room for a sequence
// number. They are encoded again, and repeated with later timestamps if a run needs more.
//
// A run in which a message was lost, doubled or altered proves nothing. It is recorded with
// the reason, and has neither counts nor times.
//
// [BaselineOptions] and [SustainedOptions] benchmark the inbox of package delivery, not the relay. They run
// in a fixed order, on SQLite and on PostgreSQL.
//
// What it will not do: write a file, print a table or judge; that is package verdict's and
// the command's. [Run] may be interrupted by its context at any time and leaves nothing
// running.
package bench
