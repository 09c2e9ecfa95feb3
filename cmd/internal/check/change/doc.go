// Package change describes what differs between a working tree and its base, which is the same directory without the
// change. It compares the files, test binaries, packages, functions, lines and module versions of these two "sides".
// The "checked" packages of a side are those that its package patterns name ([gotree.Tree.Checked]).
//
// The package sees only what the go command builds on this platform, so a file that a build constraint leaves out
// belongs to no package. It reads files, and runs no program.
package change
