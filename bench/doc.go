// Package bench measures a relay, yours or msgpath's. It sends a fixed workload through the relay, and records what
// each message cost in time, CPU and memory. It also records counts: how often each node decoded, hashed, encoded or
// copied a message, by call site. Every run checks that each message arrived once and unaltered.
//
// # Measuring your own relay
//
// Mark the work that you want counted with package counters, and build with the tag msgpathcounters. Implement
// [Target], which starts your nodes, publishes a message and reports its delivery. Then pass it to [Run] in an [Arm]:
//
//	o := bench.DefaultOptions()
//	o.Arms = []bench.Arm{{
//		Series: verdict.Series{Scenario: bench.Macro, Path: "mine"},
//		Target: func(bench.NodeOptions) bench.Target { return new(myRelay) },
//	}}
//	record, err := bench.Run(ctx, o)
//
// An arm is one variant of a relay; add more arms to compare variants. A run is one measurement of an arm on fresh
// nodes. Use the scenario [Micro] for one node without a network, and [Macro] for a publisher and a receiver.
// The example of Target shows the first, and the program examples/ownrelay the second.
//
// Messages are generated with the sizes of a [Profile], or come from a [Corpus] of recorded traffic.
//
// A run in which a message was lost, duplicated or altered is invalid, and has neither counts nor times. Run returns no
// error for it, so check the field Unusable of each run in the record, which holds the reason.
//
// This package does not write result files, print tables or judge results. Write the record with [verdict.WriteJSON],
// and give the file to msgpath diff, gate or report. Run may be interrupted by its context at any time and leaves
// nothing running.
//
// # Measuring msgpath's relay
//
// Without Options.Arms, Run measures Options.Scenarios on Options.Paths. [Plans] returns further comparisons.
//
// There are three scenarios. In "micro" received bytes enter one node through relay.Inject,
// without a network; in "macro" one node publishes and another, over loopback TCP, archives,
// syncs and delivers; in "mesh" many nodes publish round-robin and receive duplicates. All run the
// nodes of package node, put together as in production. A path is the variant of the code that the nodes run.
// The paths "baseline", "envelope" and "zerocopy" are the values of [relay.Path], and each repeats fewer decodes and
// hashes than the one before. The path "raw" is bare gossipsub. It has the relay's message id function, mesh parameters
// and queue lengths, but lacks two tuned settings: the higher IDONTWANT threshold, and a host that combines writes.
//
// In a mesh the number of duplicates depends on timing, so its figures are noisy. They are given per delivery, which is
// one message at one node. The scenario also runs a line, such as "zerocopy+line": the same number of nodes in a
// chain. A line has no duplicates, so it gives exact counts, and what the first copy of a message costs a node.
//
// # Method
//
// Counts are exact, and may be compared across calls of Run and across machines. Times may be compared within one call.
// A slice is the messages that a run sends without a pause, and a worker is a process that makes one run. With
// Options.Worker, the runs that are compared are workers that take turns, one slice of a few milliseconds at a time.
// For this package's targets, messages are generated between slices, so memory grows only by what the nodes retain.
// Your own Target gets all messages in Start.
//
// A slice ends when its last message has been committed and delivered. CPU time is measured from the first slice to
// the last, so it includes garbage collection and heartbeats between slices. The CPUs of a shared host can differ in
// speed for seconds at a time, so the workers of micro all run on one CPU, and move to the next CPU together every four
// slices. To limit memory, macro interleaves Options.Paths in two groups: baseline with envelope, and zerocopy with
// raw. The heap that a run needs is mapped beforehand, unless Options.Cold is set.
//
// The nodes of a mesh join the topic one after another. gossipsub then grafts every connection at once,
// whereas heartbeats would leave out some, depending on timing. Above degree 6 gossipsub chooses at random, so
// the paths may receive different numbers of copies. A line has at least 8 messages in flight, to keep the CPUs
// as busy as a mesh does, so its latency is not comparable with the mesh's.
//
// The messages of a Corpus are identified by their fields, since a recorded payload has no room for a sequence
// number. They are encoded again for each run, and repeated with later timestamps if a run needs more of them.
package bench
