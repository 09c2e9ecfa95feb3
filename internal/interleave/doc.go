// Package interleave times several live processes by alternating between them. A "slice" is a piece of one process's
// work that takes milliseconds.
//
// Whole runs that follow each other see different machine load. Here each run is a worker process with its own heap
// and CPU clock. The coordinator, [Run], lets one worker at a time do a slice, so that drift affects all workers
// alike. The slices of one process share its heap layout, so the sample for statistics is the whole run, never the
// slice.
//
// A worker calls [Serve]. It writes JSON lines to stdout and reads lines from stdin:
//
//	worker       {"protocol":1,"series":[…]}   the series that it can run
//	coordinator  {"scenario":…,"path":…}       the series to run, or end of input to run none
//	worker       {"left":N}                    paused, with N slices to go
//	coordinator  an empty line                 run one slice or, if none is left, verify
//	worker       {"record":…}                  the result; sent at once if the run is invalid
//
// Workers built from different commits speak this protocol with one coordinator. Fields may
// be added; any other change needs a new version.
package interleave
