// Package change is the one model of what differs between a working tree and its base: the files, the
// test binaries, the packages, their functions and lines, and the versions of modules.
//
// It sees only what the go command builds on this platform, so a file that a build constraint leaves out is
// in no package. It reads files, and runs no program.
package change
