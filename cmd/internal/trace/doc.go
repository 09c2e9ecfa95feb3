// Package trace builds users' Go programs with instrumentation that records their message
// path: which functions decode, encode, hash, copy, sign and compress how many bytes, called
// from where, and how often. No source file is modified.
//
// This package runs the go command and reads the [Settings]. On a release of Go that is newer
// than msgpath, [Verify] tests the instrumentation first. These packages do the rest:
//
//   - instrument implements the go command's -toolexec program, which alters the source that the compiler reads.
//   - recorder runs inside the traced program and writes the trace.
//   - analysis reads a trace. Package verdict turns its result into a record.
package trace
