// Package selftest shows that the verdicts can fail. It runs the benchmark with something
// wrong in it, one thing at a time, and asks each judge for its exit code.
//
// These things are made wrong (mutants.go lists them):
//
//   - work: one more decode, hash, gossip id, encode or copy of each message, done and
//     counted at each declared call site on each node. One hook charges the work to each
//     site, so these test the comparison and not the instrumentation;
//   - limit: just enough extra work to exceed a limit of the acceptance budget;
//   - outcome: a lost message, a path that did not run, a renamed or silent call site, a
//     build that does not count, a write to the shared message;
//   - source: changes of this module, compiled and run, such as a copy that nobody counts,
//     or a dropped copy that was needed.
//
// Then the opposite: runs of the same code are compared with each other, where no count may
// differ and the rate of reported slowdowns must be shown to be below 5 %.
//
// It needs the counting build, the source of this module and the go command.
package selftest
