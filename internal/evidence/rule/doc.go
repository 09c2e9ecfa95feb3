// Package rule holds every tolerance and noise rule of msgpath's verdicts, as predicates on numbers.
// Package evidence lists the order in which a verdict applies them.
//
// There is one file for each kind of figure:
//
//   - exact.go: counts and bytes from counters, tables and benchmark lines, and limits on them
//   - startup.go and steady.go: how the events of a trace become steady figures per message
//   - work.go and costs.go: when one traced run does more than another
//   - handwritten.go: the events that a codec inside of a hand-written method displaces
//   - repeats.go: what repeated traces show that one cannot
//   - untraced.go: what go test -benchmem confirms or rules out of a trace's allocations
//   - samples.go: sampled allocations and times
//
// Each threshold stands beside its predicate, with its reason. Each predicate has one table test,
// with a case on either side of each threshold. docs/gating.md and docs/check.md state the
// tolerances, so change them together.
//
// Before adding an exception, consider repeats.go: it measures the noise that an exception would
// have to guess.
package rule
