package gotest

import (
	"cmp"
	"strings"
)

// Output is what a log says about benchmarks. It has neither Results nor Failures if the text
// is something else.
type Output struct {
	Results  []Result
	Failures []Failure         // those that no Result carries
	Config   map[string]string // goos, cpu and other configuration lines, except pkg
	Better   map[string]string // higher or lower, by unit, as Unit lines declare
}

// Result is one benchmark line.
type Result struct {
	Line       int
	Package    string // empty if unknown
	Name       string // without the prefix Benchmark
	Iterations int
	Values     []Value
	Invalid    string // why the test binary did not finish; empty if it did

	doubtful bool // well-formed, but not as go test would print it
}

// Value is a measurement with its unit as printed.
type Value struct {
	Number float64
	Unit   string
}

// Failure is a benchmark or, if Name is empty, a package that failed without a result.
type Failure struct{ Package, Name, Reason string }

// Parse reads text with LF line endings. A malformed result is an error with its line number.
func Parse(text string) (Output, error) {
	out := Output{Config: make(map[string]string), Better: make(map[string]string)}
	plain, events := scanner{out: &out}, demux{out: &out}
	number := 0
	for line := range strings.Lines(strings.ReplaceAll(text, "\u00a0", " ")) { // as copied from a web page
		number++
		line = trimPrefix(trimColour(line))
		if !events.scan(number, line) {
			plain.scan(number, line)
		}
	}
	events.close()
	plain.close()
	return out, cmp.Or(events.err, plain.err)
}
