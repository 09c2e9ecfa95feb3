// Package instrument is the -toolexec program of a traced build. It hands the compiler and the
// assembler altered copies of single files, so modules, vendoring, workspaces, replace and cgo
// need no special handling, and nobody's source changes:
//
//   - The functions listed in [Events], the methods with the shape of a codec's or a hash's, the
//     function named by --per, package testing and the loops over b.N call the recorder.
//   - Package runtime gets the recorder, and a memmove and an allocator that count. It keeps
//     the contents of pools during a benchmark.
//   - Packages of own modules get their source as text.
//   - Package os gets the code that creates the trace file.
//   - The runtime, sync.Pool, package bufio and a few readers get the dormant hooks of the aliasing check.
//
// A file that the go command's -overlay replaces has the name of the original, and the text of the
// replacement.
//
// No edit moves a line. A digest of this package and its [Config] is part of every key of the
// build cache, so traced packages never reach an ordinary build.
//
// A nested message's decode and a signature's hash are part of the outer event, but a decode inside the
// user's UnmarshalJSON is its own; the ranks in package recorder decide. The writes to one hash or
// compressor are one event, and so are the updates of one CRC; FNV and Adler-32 count each write.
//
// A small function keeps being inlined inside a shell, see package shell. One that is generic, has a function
// literal or reads its call stack gets none, and may allocate once more. So may a function that format 3 counted,
// unless it produces bytes. What a small function without a shell allocates is therefore checked by its bytes
// alone. A program without package os writes no trace.
package instrument
