// Package compat tests that the make targets of msgpath's releases still exist.
// Package internal/testutil/commandline does the same for commands and flags, and package test/compat/stored tests
// that the releases' data still opens. "make compat" runs all three; CONTRIBUTING.md says how to add a release.
//
// wrapper_test.go keeps a wrapper of an archive.Backend that was written for an earlier release and must still work.
//
// This package also tests that the version of the counters module that go.mod requires has the same content as
// ./counters. A release needs that, because go install builds with the required version.
package compat
