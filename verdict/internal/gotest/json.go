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

type stream struct {
	scanner
	partial strings.Builder // output since the last newline
	number  int             // line of the latest event
}

// scan consumes a line and reports true if it is an event.
func (d *demux) scan(number int, line string) bool {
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
			d.out.Failures = append(d.out.Failures, Failure{Reason: truncated})
		case isEvent:
			d.err = cmp.Or(d.err, fmt.Errorf("line %d: corrupt event of go test -json: %w", number, err))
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
	s.number = number
	switch {
	case event.Action == "output":
		s.write(event.Output)
	case event.Action == "start":
		if s.flush(); known { // the same package again
			s.close()
		}
		s.binary.started = true
	case event.Test != "":
	case event.Action == "pass" || event.Action == "skip":
		s.flush()
		s.pass()
	case event.Action == "fail":
		if s.flush(); !s.reported {
			s.fail(event.Package, "")
		}
	}
	return true
}

func (d *demux) open(pkg string) *stream {
	if d.byPackage == nil {
		d.byPackage = make(map[string]*stream)
	}
	s := &stream{scanner: scanner{out: d.out, pkg: pkg, binary: binary{started: true}}}
	d.byPackage[pkg], d.streams = s, append(d.streams, s)
	return s
}

func (d *demux) close() {
	for _, s := range d.streams {
		s.flush()
		s.close()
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
	s.scan(s.number, trimColour(s.partial.String()))
	s.partial.Reset()
}
