// Package trace builds other people's Go programs so that they account for their message
// path: which functions decode, encode, hash, copy, sign and compress which bytes, called
// from where, and how often.
//
// Nobody's source changes. The go command runs every compiler call through this program
// (its flag -toolexec), which hands the compiler altered copies of single files: functions
// of the list [Events] call a recorder, and the recorder is a file more in package os. So
// modules, vendoring, workspaces, replace and cgo need nothing of their own. Packages that
// are compiled so have keys of their own in the build cache.
//
// A traced program writes its counts to a file every few seconds, and once more at its end. Package
// verdict reads such a file as one more kind of result.
//
// The recorder uses the inside of the runtime, as Go 1.24 to 1.26 have it.
package trace
