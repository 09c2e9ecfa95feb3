// Package compat tests that the programs of the last release's manual compile against this checkout, and that nodes of
// both gossip and sync with each other. Package test/compat/stored tests that the data of all releases still opens.
// "make compat" runs both packages; CONTRIBUTING.md says how to add a release.
//
// wrapper_test.go keeps a wrapper of an archive.Backend that was written for an earlier release and must still work.
//
// This package also tests that the version of the counters module that go.mod requires has the same content as
// ./counters. A release needs that, because go install builds with the required version.
package compat
