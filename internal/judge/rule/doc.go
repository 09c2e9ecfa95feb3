// Package rule holds every tolerance and noise rule of msgpath's verdicts, as predicates on numbers.
// Package evidence lists the order in which a verdict applies them.
//
// The two sides of a comparison are the runs before and after a change. The steady count of a trace is its count
// without the effects of sizes, buffer growth and scheduling: a message that is read in five chunks counts once.
// The raw count has every event. A cost is an allocation or a system call. Own code is the code of the traced
// program, as opposed to its libraries. A lock is a file that stores counts as a baseline, and a budget is a file of
// limits.
//
// There is one file for each kind of figure:
//
//   - exact.go: counts and bytes from counters, tables and benchmark lines, and limits on them
//   - startup.go and steady.go: how the events of a trace become steady figures per message
//   - work.go and costs.go: when one traced run does more than another
//   - handwritten.go: hand-written Marshal and Unmarshal methods that gain or lose a call of a codec
//   - repeats.go: what repeated traces show that a single trace cannot
//   - recycling.go: pools that stop recycling
//   - untraced.go: which of a trace's allocations go test -benchmem confirms or rules out
//   - suites.go: events in the tests of a package
//   - samples.go and heap.go: sampled allocations and times, and the live heap
//
// Each threshold stands beside its predicate, with its reason. Each predicate has one table test,
// with a case on either side of each threshold. docs/reference.md and docs/check.md state the
// tolerances, so change those documents together with the code.
//
// Before adding a special case for some kind of noise, consider the rules in repeats.go. They measure noise by
// repeating runs, whereas a special case has to guess its size.
//
// # Bytes in short runs
//
// A short run may only approximate the workload's mix of message sizes, and sites.csv does not record that mix. If
// sites.csv is compared with a run of another length in another format, a run of n messages can therefore add 300/n %
// to the tolerance for bytes, unless n is a multiple of 100. Between two sites.csv files, bytes are compared exactly.
//
// The lock of a bench.csv or of go test output allows 2 % more bytes than the largest of its runs. The lock of a CSV
// also allows up to 500 B per message for the rounding of its run. It can still fail unchanged code if the publisher or
// the receiver decodes or hashes less than 0.25 MB in a run.
package rule
