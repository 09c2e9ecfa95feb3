// Package compat tests that the Go API and make targets of msgpath's releases still exist.
// Package internal/testutil/commandline does the same for commands and flags, and package stored
// for data. "make compat" runs all three; CONTRIBUTING.md says how to add a release.
//
// This package also tests that go.mod pins the current version of the counters module, which a release needs.
package compat
