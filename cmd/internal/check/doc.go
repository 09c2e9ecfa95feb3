// Package check compares a working tree with the commit that it is based on, for msgpath check.
//
// [Run] observes first and judges once. Each step returns a value:
//
//   - open finds the base, which is the same directory with an overlay, the change, and the benchmarks
//     whose test binaries the change can alter. Without a repository, the baseline is msgpath.lock.
//   - measure traces each of those benchmarks in a process of its own, with the same number of iterations
//     on both sides. An experiment has its rules, in three phases: choose the baseline, settle failures, and
//     repeat a benchmark that differs, to tell a change from a race.
//   - time compares CPU time, if that is wanted.
//   - cover finds the changed functions that no benchmark ran.
//   - test traces the tests of each changed package, in one process on each side, and compares their totals of
//     decodes, encodes and hashes. It decides no exit code, because tests also run set-up and error paths.
//   - watch runs package alias on every package whose code has changed.
//
// judge turns the observations into the result and the new lock, without any I/O. The comment of package
// evidence lists its rules.
//
// The steps cover and watch share one build, from which no count comes, because its edits change what a program
// allocates. All builds share one standard library and the dependencies.
//
// The package writes only to temporary directories and the user's cache.
package check
