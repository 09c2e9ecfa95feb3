// Package diff compares two records: what was measured before a change with what was
// measured after it.
//
// [Compare] returns a [Result], plain data that [WriteText], [WriteMarkdown], [WriteCSV] and
// [WriteJSON] print and that verdict/report shows. Counts are exact and decide the exit code:
//
//   - 0: nothing is worse
//   - 1: a count or its bytes rose, or a scenario, path, run, node, metric or declared call site vanished
//   - 3: a run is invalid, all its counts fell to 0, or one side did not count
//   - 4: nothing was compared
//
// If several apply, 3 takes precedence over 1, and 1 over 4. Work that moves between the call sites of one
// node is not a rise, and is reported in a note.
//
// Times and allocations are advisory unless [Options] say otherwise, but [Result.Headline] states
// each significant rise. One time metric of each series is tested: by a paired t-test if the runs were
// interleaved, and else by a Mann-Whitney U test. All series share one false-positive rate of 1 %.
//
// Either side may be a record with only counts, such as msgpath.lock. A series that only the
// lock has is reported as missing, so narrow the lock with [verdict.Record.Only] to the series
// that were run. The package reads no file and does not know which counts are right.
//
// # Terms
//
//   - A side is one of the two records: before or after the change. The baseline, or base, is the side before.
//   - A series is one benchmark on one variant of the code, and a pair is a series with valid runs on both sides.
//   - A place is one kind of event, such as a decode, at one call site of one node in one series.
//   - A cost is an allocation or a system call. The other events are work on the bytes of a message.
//   - A trace is what msgpath trace records of a running program. A lock is a file with only the counts of a record.
//   - A steady count is a traced count, corrected so that it does not depend on sizes, buffer growth or scheduling.
//     For example, a message that is decoded in five chunks counts as one decode. The raw count is the uncorrected one.
//   - Own code is the code of the traced program's modules, as opposed to its libraries.
//   - An advisory change is reported but does not affect the exit code.
package diff
