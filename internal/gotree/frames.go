package gotree

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// A Case is a top-level test, example, fuzz test or benchmark that has started.
type Case struct {
	Name   string
	Status Status
}

// IsBenchmark reports whether the case is a benchmark.
func (c Case) IsBenchmark() bool { return strings.HasPrefix(c.Name, "Benchmark") }

// A Status says how a [Case] ended.
type Status int

// The statuses of a case.
const (
	Running Status = iota // when the process ended
	Paused                // it waited for the other tests, to run in parallel
	Passed
	Failed
	Skipped
)

// mark begins each line that package testing prints with -test.v=test2json. It may follow a test's own
// output, which need not end with a newline.
const mark = "\x16"

var (
	frame    = regexp.MustCompile(mark + `\s*(?:=== (RUN|PAUSE|CONT) +|--- (PASS|FAIL|SKIP): )([^\s/]+)\s`)
	lastLine = regexp.MustCompile(mark + `(PASS|FAIL)\n`)

	statuses = map[string]Status{"RUN": Running, "CONT": Running, "PAUSE": Paused, "PASS": Passed, "FAIL": Failed, "SKIP": Skipped}
)

// readFrames sets the cases, and removes the marks from the output.
func (r *Result) readFrames() {
	for _, m := range frame.FindAllStringSubmatch(string(r.Output), -1) {
		c := Case{Name: m[3], Status: statuses[m[1]+m[2]]}
		if i := slices.IndexFunc(r.Cases, func(known Case) bool { return known.Name == c.Name }); i >= 0 {
			r.Cases[i] = c
		} else {
			r.endBenchmark()
			r.Cases = append(r.Cases, c)
		}
	}
	if r.Finished = lastLine.Match(r.Output); r.Finished {
		r.endBenchmark()
	}
	r.Output = bytes.ReplaceAll(r.Output, []byte(mark), nil)
}

// endBenchmark marks the latest case as passed if it is a benchmark that still runs. Benchmarks run one
// after another, and report only a failure or a skip.
func (r *Result) endBenchmark() {
	if last := len(r.Cases) - 1; last >= 0 && r.Cases[last].IsBenchmark() && r.Cases[last].Status == Running {
		r.Cases[last].Status = Passed
	}
}
