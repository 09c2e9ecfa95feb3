// Package change is the one model of what differs between a working tree and its base: the files, the
// test binaries, the packages, their functions and lines, the versions of modules, and the removed copies.
//
// It sees only what the go command builds on this platform, so a file that a build constraint leaves out is
// in no package. It reads files, and runs no program.
//
// [Change.RemovedCopies] checks the types of the edited functions, and follows each byte slice and string
// back to its memory, also through the source of the functions that are called. It compares where those
// values go in the two versions, and reads a callee to see whether it copies or keeps an argument. If a
// function has lost a copy that this leaves unexplained, each shared buffer that it newly stores, returns or
// passes on counts, and without any the copy is listed as not located. A copy that is behind an interface, or
// that an option or a condition in another function now skips, is found only if a trace shows it.
package change
