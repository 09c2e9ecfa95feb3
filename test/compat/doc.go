// Package compat tests that nodes of this checkout gossip and sync with those of the last release. Package
// test/compat/stored tests that the data of all releases still opens. "make compat" runs both; CONTRIBUTING.md says how
// to add a release.
//
// wrapper_test.go keeps a wrapper of an archive.Backend that was written for an earlier release and must still work.
//
// This package also tests that the version of the counters module that go.mod requires has the same content as
// ./counters. A release needs that, because go install builds with the required version.
package compat
