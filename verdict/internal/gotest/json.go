package gotest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// demux reassembles the output of each package from the events of go test -json, in which
// packages interleave and a line may be split over several events.
type demux struct {
	out       *Output
	streams   []*stream // in order of appearance
	byPackage map[string]*stream
	err       error
}

// stream is the output of one package.
type stream struct {
	scanner
	partial    strings.Builder // output since the last newline
	lineNumber int             // input line of the latest event
}

// scan reports whether line is an event of go test -json, and consumes it if so.
func (d *demux) scan(lineNumber int, line string) bool {
	text := strings.TrimSpace(line)
	isEvent := strings.Contains(text, `"Action"`)
	if !strings.HasPrefix(text, "{") || !isEvent && len(d.streams) == 0 {
		return false
	}
	var event struct{ Action, Package, Test, Output string }
	if err := json.Unmarshal([]byte(text), &event); err != nil {
		switch {
		case len(d.streams) == 0:
		case !strings.HasSuffix(line, "\n"):
			d.out.Failures = append(d.out.Failures, Failure{Reason: reasonTruncated})
		case isEvent:
			d.err = cmp.Or(d.err, fmt.Errorf("line %d: corrupt event of go test -json: %w", lineNumber, err))
		}
		return false
	}
	s, known := d.byPackage[event.Package]
	if !isEvent || !known && event.Package == "" && event.Action != "output" {
		return false
	}
	if !known {
		s = d.open(event.Package)
	}
	s.lineNumber = lineNumber
	switch {
	case event.Action == "output":
		s.write(event.Output)
	case event.Action == "start":
		s.flush()
		if known { // the package runs again, so finish its previous binary
			s.finishWithoutStatus()
		}
		s.binary.isFromGoTest = true
	case event.Test != "":
	case event.Action == "pass" || event.Action == "skip":
		s.flush()
		s.finishPassed()
	case event.Action == "fail":
		s.flush()
		if !s.hasReportedFailure {
			s.finishFailed(event.Package, "")
		}
	}
	return true
}

func (d *demux) open(pkg string) *stream {
	if d.byPackage == nil {
		d.byPackage = make(map[string]*stream)
	}
	s := &stream{scanner: scanner{out: d.out, pkg: pkg, binary: binaryOutput{isFromGoTest: true}}}
	d.byPackage[pkg] = s
	d.streams = append(d.streams, s)
	return s
}

func (d *demux) close() {
	for _, s := range d.streams {
		s.flush()
		s.finishWithoutStatus()
		d.err = cmp.Or(d.err, s.err)
	}
}

func (s *stream) write(output string) {
	for piece := range strings.Lines(output) {
		s.partial.WriteString(piece)
		if strings.HasSuffix(piece, "\n") {
			s.flush()
		}
	}
}

func (s *stream) flush() {
	s.scan(s.lineNumber, stripEscapes(s.partial.String()))
	s.partial.Reset()
}
