// Package verdict holds what a benchmark found out, as one [Record] that every tool
// reads: to compare it (package diff), to judge it by a budget (package gate), or to
// show it (package report).
//
// A Record is mainly three lists. Runs say what was run and whether it proves anything. Facts
// are counts: exact, and equal in every run of the same code. Samples are times and
// memory: noisy. Sums, medians and percentages are computed where they are printed and
// stand in no file.
//
// [Read] takes a result of msgpath, a lock file, a trace, the CSV of the published baseline,
// a table of call sites, the results of bench inbox and bench sustained, and the output of anybody's go test -bench.
//
// The package measures nothing and starts no goroutine. Of msgpath's own relay, it knows only the
// names of the scenarios and paths.
package verdict
