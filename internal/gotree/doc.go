// Package gotree is one side of a comparison as the go command sees it: one environment, one graph of
// packages, and one way to build and run their tests.
//
// [Open] returns the working tree. Every other [Tree] is the same directory with an [Overlay], so all
// sides have the same paths and share the build cache. They read the same files at run time, except in
// a [View]. No file is written into the user's directories.
//
// [Binary.Run] passes a test binary what go test would pass. It differs in three ways: the time limit
// also applies to benchmarks, it is [DefaultLimit] unless GOFLAGS has a -timeout, and the processes
// that a test has started end with it.
package gotree
