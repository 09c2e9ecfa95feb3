// Package evidence stands between the readers and the verdicts, and makes the verdicts fail
// closed. Readers accept whatever is well formed; this package decides whether it is enough.
//
// [Check] marks the runs of a record that are invalid. [Match] pairs a record with its
// baseline and lists each [Gap]: something the baseline has that cannot be compared. Neither
// modifies its arguments, and both take linear time.
//
// # Messages of another size
//
// The size of a traced message is that of b.SetBytes, or else the bytes of the largest events. If it
// differs by more than 10 %, buffers grow and overflow differently. The bytes of copies, pieces and
// batches may then reach twice their scaled value plus two messages, and other bytes are not compared.
// Where only copies show the size, larger messages and a new copy look alike. A new copy is assumed if
// more call stacks copy or the size grew twentyfold.
//
// # Dropped events
//
// An event of --event is dropped if a trace adds fewer of its kind, such as decode, than its baseline.
// Renaming one or adding more is fine. An event whose package lacks the function fails the build,
// unless that package is main or is not in the program: several programs may share their settings. It
// then counts as dropped, unless another trace has it. In package main, each trace that had the
// function must still have it.
//
// # What a baseline may have in addition
//
// These are notes and not gaps: fewer runs of every benchmark, metrics that the other format or
// workload does not have, bytes of another workload, and a lock's +light, +waku or +line paths when the
// run has none of that kind.
package evidence
