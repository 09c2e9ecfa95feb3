// Package interleave times several live processes in alternating slices of milliseconds.
//
// Whole runs that follow each other see different machine load. Here each run is a worker
// process with its own heap and CPU clock, and [Run] lets one worker at a time do a slice of
// its work, so that drift affects all of them alike. Slices of one process share its heap
// layout: the sample for statistics is the whole run, never the slice.
//
// A worker calls [Serve]. It writes JSON lines to stdout and reads lines from stdin:
//
//	worker       {"protocol":1,"series":[…]}   the series that it can run
//	coordinator  {"scenario":…,"path":…}       the series to run; end of input: none
//	worker       {"left":N}                    paused, with N slices to go
//	coordinator  an empty line                 run one slice or, if none is left, verify
//	worker       {"record":…}                  the result; at once if the run is invalid
//
// Workers built from different commits speak this protocol with one coordinator. Fields may
// be added; any other change needs a new version.
package interleave
