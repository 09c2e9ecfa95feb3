// Package powerloss gives tests a simulated disk that can lose power or fail operations.
//
// A [Disk] is a folder. The package installs a VFS in modernc.org/sqlite that records what SQLite creates, writes and
// fsyncs in that folder, so the code under test needs no change. Code that uses package os must report its
// operations to [File].
//
// [Disk.Lose] builds the files that a power loss at a given moment would leave. Everything that was fsynced survives.
// Each later change is lost, kept, or cut off at a sector boundary. A file's directory entry is sure to survive once
// its folder is fsynced. As on Linux, a failed fsync may permanently lose the data that it should have saved.
// [Disk.Fail] makes the n-th operation fail.
//
// Files in a Disk are not really fsynced, and files elsewhere are left alone.
package powerloss
