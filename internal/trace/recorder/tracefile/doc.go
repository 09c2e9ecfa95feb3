// Package tracefile creates the trace of a process and starts the recorder on it.
//
// Package instrument compiles these files into package os, which nearly every program has, and
// calls [Open] from its init. They may import only the recorder, os, and what os imports.
package tracefile
