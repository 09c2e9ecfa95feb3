// Package gotest extracts benchmark results from the output of go test, and tells whether the
// test binaries that printed them finished.
//
// The output may be plain, -v or -json, mixed with the program's logs, and decorated by a CI
// system. Package benchfmt cannot read that: it takes logs for configuration, and go test
// lets a program log between a benchmark's name and its figures.
package gotest
