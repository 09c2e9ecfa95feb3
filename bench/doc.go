// Package bench drives relays with a fixed workload and puts on record what each message
// cost: counts by node and site, time, CPU, memory, and proof that every message arrived
// once and unaltered.
//
// There are three scenarios. In "micro" received bytes enter one node through relay.Inject,
// without a network; in "macro" one node publishes and another, over loopback TCP, archives,
// syncs and delivers; in "mesh" many nodes publish round-robin and receive duplicates. All run the
// nodes of package node, put together as in production. The path "raw" is bare gossipsub with
// the same options. Anything else that can be driven is a [Target]. A [Plan] is a list of other
// things to compare, and what their ratios should be: add an entry to [Plans] for something new.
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
// A run in which a message was lost, doubled or altered proves nothing. It is on record with
// the reason, and has neither counts nor times.
//
// Package delivery has two workloads of its own in fixed order, [BaselineOptions] and
// [SustainedOptions], on SQLite and on PostgreSQL.
//
// What it will not do: write a file, print a table or judge; that is package verdict's and
// the command's. [Run] may be interrupted by its context at any time and leaves nothing
// running.
package bench
