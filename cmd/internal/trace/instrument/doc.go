// Package instrument is the -toolexec program of a traced build. It hands the compiler and the
// assembler altered copies of single files, so modules, vendoring, workspaces, replace and cgo
// need no special handling, and nobody's source changes:
//
//   - Calls of the recorder are inserted into the functions listed in [Events], methods that look like those of
//     a codec or a hash, the function named by --per, package testing and the loops over b.N.
//   - Package runtime gets the recorder itself, a memmove that counts copies and an allocator that counts
//     allocations. Its garbage collector does not empty sync.Pools during a benchmark, unless 1 GiB or more is live.
//   - The user's own packages embed their source text. They are those of the main module, of the
//     workspace, and of modules that are replaced by a local directory.
//   - Package os gets the code that creates the trace file. A program without package os writes no trace.
//   - The runtime, sync.Pool, package bufio and a few readers get the hooks of the aliasing check (see package
//     alias). The hooks do nothing in a program that was not built for that check.
//
// If the go command's -overlay replaces a file, the replacement is instrumented under the name of the original.
//
// Edits preserve line numbers. A digest of this package and its [Config] is part of every key of the
// build cache, so traced packages never reach an ordinary build.
//
// An event is work on bytes that a trace counts, such as a decode. A probe is the code that is inserted into a
// function to count its calls. A method is counted by shape if its name and signature suggest a codec or a hash,
// and no listed event names it. A note is a line of text about the program that goes into each of its traces.
// "Format 3" and the like are versions of the trace format, of which the later ones count more events.
//
// When events nest, the ranks in package recorder decide which of them count. Decoding a nested message is part of
// the outer decode, and the hashing inside a signature operation is part of that operation, but a decode inside the
// user's UnmarshalJSON is a separate event. The writes to one hash or compressor are one event, and so are the
// updates of one CRC. For FNV and Adler-32, each write is an event.
//
// A small function gets a shell, a wrapper that holds the probe and can still be inlined; see package shell. Some
// get none, such as one that is generic, has a function literal or reads its call stack, or that format 3 counted and
// that produces no bytes. A small function without a shell may allocate once more than in an ordinary build, so only
// the bytes of its allocations are checked, and not their number.
package instrument
