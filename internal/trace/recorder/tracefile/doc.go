// Package tracefile creates the trace of a process and starts the recorder on it.
//
// Package instrument compiles these files into package os, which nearly every program has, and
// calls [Open] from its init. They may import only the recorder, os, and what os imports. The user's Go
// compiles them, so each names the oldest supported release in a build constraint.
package tracefile
