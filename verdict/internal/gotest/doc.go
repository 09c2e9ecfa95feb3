// Package gotest extracts benchmark results from the output of go test, and tells whether the
// test binaries that printed them finished.
//
// The output may be plain, -v or -json, mixed with the program's logs, and have the timestamps and colours of a CI
// system. Package benchfmt cannot read such output: it mistakes logs for configuration, and does not expect a log
// between a benchmark's name and its figures.
//
// The figures of a benchmark are its iteration count and its values. A log is any text that the program under test
// prints. If a log lacks its newline, go test's output continues on the same line. A bare file has result lines,
// but nothing that shows it to be the output of go test, such as a header or PASS.
package gotest
