// Package selftest mutation-tests msgpath's verdicts. A mutant is a benchmark run with one deliberate fault. A judge
// is a check that gives a run an exit code, such as diff or a budget of the gate. Each mutant names the judges that
// apply to it and the exit codes that they must return. The clean runs, which have no fault, are the baseline.
//
// There are four groups of faults (mutants.go lists them):
//
//   - work: one more decode, hash, gossip id, encode or copy of each message, for each declared call site on each
//     node. The work is always done in one hook of the benchmark, and only counted under the site's name. So these
//     mutants test the judges, and not the counters at the real call sites;
//   - limit: just enough extra work to exceed a limit of the acceptance budget;
//   - outcome: a lost message, a path that did not run, a call site that is renamed or counts nothing, a
//     build that does not count, a write to the shared message;
//   - source: edits of this module that are compiled and run, such as a copy that nobody counts, a rise only in Waku
//     mode, a repeated delivery, or the removal of a copy that was needed.
//
// A/A comparisons then test for false alarms: they compare runs of the same code with each other. No count may
// differ, and the rate of reported slowdowns must be shown to be below 5 %.
//
// The package needs the counting build (-tags msgpathcounters), the source of this module and the go command.
package selftest
