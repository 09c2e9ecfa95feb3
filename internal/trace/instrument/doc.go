// Package instrument is the -toolexec program of a traced build. It hands the compiler and the
// assembler altered copies of single files, so modules, vendoring, workspaces, replace and cgo
// need no special handling, and nobody's source changes:
//
//   - The functions listed in [Events], the function named by --per, package testing and the
//     loops over b.N call the recorder.
//   - Package runtime gets the recorder, and a memmove and an allocator that count. It keeps
//     the contents of pools during a benchmark.
//   - Packages of own modules get their source as text.
//   - Package os gets the code that creates the trace file.
//
// No edit moves a line. A digest of this package and its [Config] is part of every key of the
// build cache, so traced packages never reach an ordinary build.
package instrument
