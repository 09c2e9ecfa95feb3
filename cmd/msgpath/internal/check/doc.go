// Package check compares the benchmarks of a working tree with those of the commit that it is
// based on, for msgpath check.
//
// [Run] writes the base commit to a temporary directory, builds the test binaries of both sides
// with tracing, and runs each top-level benchmark in a process of its own, with the same number of
// iterations on both sides. The base's traces are cached. Without a repository, the baseline is
// msgpath.lock.
//
// The package runs git and the go command, and writes only to temporary directories and the user's
// cache. Verdicts come from package diff.
package check
