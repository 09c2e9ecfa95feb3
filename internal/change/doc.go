// Package change describes what differs between a working tree and its base, which are the two "sides": the files,
// the test binaries, the packages, their functions and lines, and the versions of modules. The "checked" packages of
// a side are those that its package patterns name ([gotree.Tree.Checked]).
//
// The package sees only what the go command builds on this platform, so a file that a build constraint leaves out
// belongs to no package. It reads files, and runs no program.
package change
