// Package recorder counts the events of a traced program by call stack, in a file that is
// mapped into memory. Every count is in the file when the event returns, so the process can
// be killed, or the file read, at any time.
//
// Package instrument compiles these files into package runtime, with a prefix on every
// top-level name, and replaces host.go with the runtime's internals. That has consequences:
//
//   - The files import only unsafe, and nothing in them may escape to the heap.
//   - [Move], [Allocate] and whatever systemstack runs must not allocate, block or store a pointer.
//   - Instrumented packages call the exported functions without importing anything, so their
//     signatures have only predeclared types.
//
// Memory is bounded: [MaxSize] of file, and about 4 MiB of tables. An event that finds no room
// is counted as lost. format.go describes the file.
package recorder
