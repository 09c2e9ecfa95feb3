package gotree

import (
	"bytes"
	"regexp"
	"strings"
	"time"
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
	passLine = regexp.MustCompile(mark + `\s*--- PASS: ([^\s/]+)(/\S*)? \(([\d.]+s)\)`)
	lastLine = regexp.MustCompile(mark + `(PASS|FAIL)\n`)

	statuses = map[string]Status{"RUN": Running, "CONT": Running, "PAUSE": Paused, "PASS": Passed, "FAIL": Failed, "SKIP": Skipped}
)

// readFrames sets the cases, and removes the marks from the output.
func (r *Result) readFrames() {
	r.framed = r.Output
	r.Cases, r.Latest = casesIn(r.framed)
	if r.Finished = lastLine.Match(r.framed); r.Finished {
		endBenchmark(r.Cases)
	}
	r.Output = bytes.ReplaceAll(r.framed, []byte(mark), nil)
}

// CasesAt returns the cases of a framed run as they stood when the process first printed a text, and
// whether it did.
func (r Result) CasesAt(text string) (cases []Case, found bool) {
	before, _, found := bytes.Cut(r.framed, []byte(text))
	if found {
		cases, _ = casesIn(before)
	}
	return cases, found
}

// A Pass is a top-level test that has passed.
type Pass struct {
	Count int // of the test and its subtests that have passed
	Took  time.Duration
}

// Passes returns the tests of a framed run that have passed, by name.
func (r Result) Passes() map[string]Pass {
	passes, subtests := make(map[string]Pass), make(map[string]Pass)
	for _, m := range passLine.FindAllStringSubmatch(string(r.framed), -1) {
		name, subtest := m[1], m[2]
		took, _ := time.ParseDuration(m[3]) // package testing has printed it
		below := subtests[name]
		below.Count++
		switch strings.Count(subtest, "/") {
		case 0: // its own time lacks that of parallel subtests
			passes[name] = Pass{Count: below.Count, Took: max(took, below.Took)}
		case 1:
			below.Took += took
		}
		subtests[name] = below
	}
	return passes
}

func casesIn(framed []byte) (cases []Case, latest Case) {
	indexes := make(map[string]int)
	for _, m := range frame.FindAllStringSubmatch(string(framed), -1) {
		latest = Case{Name: m[3], Status: statuses[m[1]+m[2]]}
		if i, isKnown := indexes[latest.Name]; isKnown {
			cases[i] = latest
			continue
		}
		endBenchmark(cases)
		indexes[latest.Name] = len(cases)
		cases = append(cases, latest)
	}
	return cases, latest
}

// endBenchmark marks the last case as passed if it is a benchmark that still runs. Benchmarks run one
// after another, and report only a failure or a skip.
func endBenchmark(cases []Case) {
	if last := len(cases) - 1; last >= 0 && cases[last].IsBenchmark() && cases[last].Status == Running {
		cases[last].Status = Passed
	}
}
