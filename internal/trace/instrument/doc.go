// Package instrument is the -toolexec program of a traced build. It hands the compiler and the
// assembler altered copies of single files, so modules, vendoring, workspaces, replace and cgo
// need no special handling, and nobody's source changes:
//
//   - The functions listed in [Events], the methods with the shape of a codec's or a hash's, the
//     function named by --per, package testing and the loops over b.N call the recorder.
//   - Package runtime gets the recorder, and a memmove and an allocator that count. It keeps
//     the contents of pools during a benchmark.
//   - The user's own packages embed their source text. They are those of the main module, of the
//     workspace, and of modules that are replaced by a local directory.
//   - Package os gets the code that creates the trace file. A program without package os writes no trace.
//   - The runtime, sync.Pool, package bufio and a few readers get the hooks of the aliasing check, which
//     do nothing in other programs.
//
// A file that the go command's -overlay replaces has the name of the original, and the text of the
// replacement.
//
// No edit moves a line. A digest of this package and its [Config] is part of every key of the
// build cache, so traced packages never reach an ordinary build.
//
// An event is work on bytes that a trace counts, such as a decode. A probe is the code that is inserted into a
// function to count its calls. A method has the shape of a codec's or a hash's if its name and signature suggest
// one. A note is a line of text about the program that goes into each of its traces. "Format 3" and the like
// are versions of the trace format, of which the later ones count more events.
//
// A nested message's decode and a signature's hash are part of the outer event, but a decode inside the
// user's UnmarshalJSON is a separate event; the ranks in package recorder decide. The writes to one hash or
// compressor are one event, and so are the updates of one CRC; FNV and Adler-32 count each write.
//
// A small function gets a shell, a wrapper that holds the probe and can still be inlined; see package shell. It
// gets none if it is generic, has a function literal or reads its call stack, or if format 3 counted it and it
// produces no bytes. Without a shell it may allocate once more than in an ordinary build, so only the bytes of
// its allocations are checked, and not their number.
package instrument
