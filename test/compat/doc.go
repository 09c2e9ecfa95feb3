// Package compat tests that the Go API and make targets of msgpath's releases still exist.
// Package internal/testutil/commandline does the same for commands and flags, and package stored
// for data. "make compat" runs them all; CONTRIBUTING.md says how to add a release.
//
// It also tests that go.mod pins the current version of counters, which a release needs.
package compat
