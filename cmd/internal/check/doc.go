// Package check compares the benchmarks of a working tree with those of the commit that it is
// based on, for msgpath check.
//
// [Run] copies the working tree without its change to a temporary directory, builds the test binaries of
// both sides with tracing, and runs each top-level benchmark in a process of its own, with the same
// number of iterations on both sides. A benchmark that differs is traced again, to tell a change from a
// race. The base's first traces are cached. Without a repository, the baseline is msgpath.lock.
//
// Coverage then shows which changed functions no benchmark ran, and unit tests give advice on those.
// Neither changes the exit code. A change that removes a copy also goes through package alias.
//
// A benchmark runs 1,000 times, or 200 if an iteration takes more than 2 ms, 100 above 20 ms, and 20
// above 100 ms. The cache is valid while the commit, msgpath, the toolchain, the settings, the files
// that both sides share and the environment are unchanged. Times come from interleaved pairs of
// untraced processes. Each is the process's CPU time less that of a run with two iterations, so work
// under b.StopTimer within the loop counts too.
//
// The package runs git and the go command, and writes only to temporary directories and the user's
// cache. Verdicts come from package diff.
package check
