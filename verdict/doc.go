// Package verdict holds benchmark results in one model, the [Record], and reads and writes their file formats.
// Package diff compares two records, package gate checks one against a budget, and package report renders
// them.
//
// A Record is mainly three lists:
//
//   - Runs say what was run, and whether the run is valid. The API calls an invalid run unusable.
//   - Facts are exact counts of events, such as decodes, by call site. They are equal in every run of the same code.
//   - Samples are noisy measurements, such as times and memory.
//
// All three belong to a [Series], which is one scenario (a benchmark) on one path (a variant of the code).
// Sums, medians and percentages are computed on demand and never stored.
//
// [Read] accepts the results of msgpath bench, lock files, traces, CSV, and the output of any go test -bench.
//
// Terms used in this package:
//
//   - The published baseline is the benchmark result that the project logos-delivery has published.
//   - A lock file, or lock, stores the facts of a record without its times.
//   - A trace is what msgpath trace records of a running program. It has one of four format versions, called format
//     1 to 4.
//   - The base is the version of the code that a change is compared with.
//
// The package measures nothing and starts no goroutine. It does not depend on msgpath's own relay, except that it knows
// the names of the relay's scenarios and paths.
package verdict
