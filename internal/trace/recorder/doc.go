// Package recorder counts the events of a traced program by call stack, in a file that is
// mapped into memory. Every count is in the file when the event returns, so the process can
// be killed, or the file read, at any time.
//
// Package instrument compiles these files into package runtime, with a prefix on every
// top-level name, and replaces host.go with the runtime's internals. That has consequences:
//
//   - The files import only unsafe, and nothing in them may escape to the heap.
//   - The user's Go compiles them, so each names the oldest supported release in a build constraint.
//   - [Move], [Allocate] and whatever systemstack runs must not allocate, block or store a pointer.
//   - Instrumented packages call the exported functions without importing anything, so their
//     signatures have only predeclared types.
//
// Memory is bounded: [MaxSize] for the file, and about 4 MiB for tables. An event that finds no room
// is counted as lost. format.go describes the file.
//
// An event is one decode, encode, hash, copy or similar work on some bytes. A window is a period of the run whose
// events are counted together. A counter is the record that adds up the events of one call stack in one window.
// A message is one iteration of a benchmark, or one call of the function named by --per. A repeat is an event that
// redoes earlier work on the same message. Own code is the source of the traced program's own modules.
package recorder
