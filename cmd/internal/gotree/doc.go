// Package gotree describes a tree of Go source as the go command sees it. A [Tree] is one "side" of a comparison: a
// working tree, or its "base", which is the working tree without the change under review. A Tree has an environment
// and a graph of packages, and builds and runs their tests. Its "checked" packages are those that [Options.Patterns]
// name.
//
// [Open] returns the working tree. Every other [Tree] is the same directory with an [Overlay], so all sides have the
// same paths and share the build cache. An overlay applies only to builds, so at run time the programs of all sides
// read the files on disk, unless they run in a [View]. No file is written into the user's directories.
//
// [Binary.Run] passes a test binary what go test would pass. It differs from go test in three ways: the timeout
// also applies to benchmarks, the timeout is [DefaultLimit] unless GOFLAGS has a -timeout, and the processes
// that a test has started are killed when the binary exits.
package gotree
