// Package interleave times several processes by letting them take turns. A "run" is one measurement of a benchmark
// variant (a [verdict.Series]). A "slice" is a piece of a run that takes milliseconds.
//
// Runs that are made one after another see different machine load. Here each run is a worker process with its own heap
// and CPU clock. The coordinator, [Run], lets one worker at a time do a slice, so that changes in load affect all
// workers alike. The slices of one process share its heap layout and so are not independent. Statistics must therefore
// treat a whole run as one sample, never a slice.
//
// A worker calls [Serve]. It writes JSON lines to stdout and reads lines from stdin:
//
//	worker       {"protocol":1,"series":[…]}   the series that it can run
//	coordinator  {"scenario":…,"path":…}       the series to run, or end of input to run none
//	worker       {"left":N}                    paused, with N slices to go
//	coordinator  an empty line                 run one slice or, if none is left, verify the run
//	worker       {"record":…}                  the result, sent early if the run proves invalid
//
// One coordinator may drive workers that were built from different commits. So fields may be added to these messages,
// but any other change needs a new protocol version.
//
// The package serves msgpath's own commands, and its names may change in any release.
package interleave
