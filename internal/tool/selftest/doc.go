// Package selftest shows that the verdicts can fail. It runs the benchmark with something
// wrong in it, one thing at a time, and asks each judge for its exit code.
//
// These things are made wrong (mutants.go lists them):
//
//   - work: one more decode, hash, gossip id, encode or copy of each message, done and
//     counted at each declared call site on each node;
//   - outcome: a lost message, a path that did not run, a renamed or silent call site, a
//     build that does not count;
//   - source: changes of this module, compiled and run, such as a copy that nobody counts.
//
// Then the opposite: runs of the same code are compared with each other, and nothing may be
// called worse.
//
// It needs the counting build, the source of this module and the go command.
package selftest
