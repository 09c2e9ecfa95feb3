// Package gotree describes one side of a comparison, such as a working tree or its base, as the go command sees it.
// A [Tree] has one environment, one graph of packages, and one way to build and run their tests. Its "checked"
// packages are those that [Options.Patterns] name.
//
// [Open] returns the working tree. Every other [Tree] is the same directory with an [Overlay], so all
// sides have the same paths and share the build cache. Their programs read the same files at run time, except in
// a [View]. No file is written into the user's directories.
//
// [Binary.Run] passes a test binary what go test would pass. It differs from go test in three ways: the timeout
// also applies to benchmarks, the timeout is [DefaultLimit] unless GOFLAGS has a -timeout, and the processes
// that a test has started are killed when the binary exits.
package gotree
