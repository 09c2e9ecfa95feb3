package gotest

import (
	"cmp"
	"strings"
)

// Output is the benchmark data that [Parse] found in a text. Results and Failures are both empty if the text is
// neither the output of go test nor a file of results.
type Output struct {
	Results  []Result
	Failures []Failure         // failures that no Result.Invalid reports
	Config   map[string]string // goos, cpu and other configuration lines, except pkg
	Better   map[string]string // "higher" or "lower" by unit, from lines such as "Unit hit-ratio better=higher"
}

// Result is one benchmark line.
type Result struct {
	Line       int
	Package    string // empty if unknown
	Name       string // without the prefix Benchmark
	Iterations int
	Values     []Value
	Invalid    string // why the test binary did not finish; empty if it did

	// mayBeLog is set if the line parses as a result, but go test would not have printed it in this form or place.
	// The program under test may have logged it.
	mayBeLog bool

	platform string // such as "linux/amd64"; empty if unknown
}

// Value is a measurement with its unit as printed.
type Value struct {
	Number float64
	Unit   string
}

// Failure is a benchmark or, if Name is empty, a package that failed without a result.
type Failure struct{ Package, Name, Reason string }

// Parse reads text with LF line endings. A malformed result is an error with its line number, and so is a result
// of a second platform.
func Parse(text string) (Output, error) {
	out := Output{Config: make(map[string]string), Better: make(map[string]string)}
	plain := scanner{out: &out}
	events := demux{out: &out}
	lineNumber := 0
	for line := range strings.Lines(strings.ReplaceAll(text, "\u00a0", " ")) { // web pages have no-break spaces
		lineNumber++
		line = restoreBenchmarkName(trimLogPrefix(stripEscapes(line)))
		if !events.scan(lineNumber, line) {
			plain.scan(lineNumber, line)
		}
	}
	events.close()
	plain.finishWithoutStatus()
	return out, cmp.Or(events.err, plain.err, checkOnePlatform(out.Results))
}
