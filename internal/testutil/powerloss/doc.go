// Package powerloss gives tests a disk that loses power, and one that fails.
//
// A [Disk] is a folder. The package stands between modernc.org/sqlite and its files there, and
// writes down what SQLite creates, writes and fsyncs, without a change in the code that is tested.
// Code that uses package os reports to [File].
//
// [Disk.Lose] builds the files that a loss of power at some moment would leave: all that was
// fsynced, and of each later change nothing, all, or a part that ends with a sector. The name of a
// file survives once its folder is fsynced. A failed fsync may lose what it was to save for good, as
// Linux does it. [Disk.Fail] lets the n-th operation fail.
//
// Files in a Disk are not really fsynced, and files elsewhere are left alone.
package powerloss
