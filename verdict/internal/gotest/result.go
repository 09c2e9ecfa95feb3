package gotest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// pending is a benchmark whose name has been printed and whose figures have not.
type pending struct {
	name   string
	line   int
	padded bool // with spaces and a tab, as only go test prints a name
}

// lost returns an error if go test printed the name, so that figures should have followed.
func (p pending) lost() error {
	if !p.padded {
		return nil
	}
	return fmt.Errorf("line %d: Benchmark%s is not followed by its iterations and values: pass the output of go test unfiltered", p.line, p.name)
}

const benchmarkName = `Benchmark((?:[^\s\p{Ll}]\S*)?)`

var (
	paddedName  = regexp.MustCompile(benchmarkName + `( +\t)`)
	leadingName = regexp.MustCompile(`^\s*` + benchmarkName + `(\s+|$)`)
	// figures matches iterations and values as go test aligns them, after any unterminated log.
	figures = regexp.MustCompile(`\d{1,9}(?:(?:\t| {2})\s*(?:[-+]?[\d.]+(?:e[-+]?\d+)?|NaN|[-+]Inf) \S+)+$`)
)

// scanResult consumes a benchmark's name, its figures or both, and returns the rest of the line.
func (s *scanner) scanResult(number int, line string) (rest string) {
	b := &s.binary
	m := paddedName.FindStringSubmatchIndex(line)
	padded := m != nil
	if !padded {
		m = leadingName.FindStringSubmatchIndex(line)
	}
	if m == nil {
		return s.scanFigures(number, line)
	}
	name, gap, rest := line[m[2]:m[3]], line[m[4]:m[5]], strings.TrimSpace(line[m[1]:])
	aligned := strings.Contains(gap, "\t") || strings.Contains(gap, "  ")
	if aligned || rest == "" {
		s.header = header{}
	}
	b.started = b.started || aligned && b.header.goarch != ""
	if padded {
		b.malformed, b.pending = cmp.Or(b.malformed, b.pending.lost()), pending{}
	}

	result, err := parseFigures(rest)
	if err == nil && (!padded || hasUsualUnit(rest)) {
		result.doubtful = b.pending.padded || !hasUsualUnit(rest) && !figures.MatchString(rest)
		s.add(number, name, result)
		return ""
	}
	if !b.pending.padded && (aligned || rest == "") {
		b.pending = pending{name, number, padded}
	}
	if rest = s.scanFigures(number, rest); rest != "" && !b.pending.padded {
		err = fmt.Errorf("line %d: %w", number, err)
		if numeric := '0' <= rest[0] && rest[0] <= '9'; numeric && aligned && hasUsualUnit(rest) {
			b.malformed = cmp.Or(b.malformed, err)
		} else if numeric || hasUsualUnit(rest) {
			b.stray = cmp.Or(b.stray, err)
		}
	}
	return rest
}

// scanFigures completes the pending benchmark, or returns the line if it has no figures.
func (s *scanner) scanFigures(number int, line string) (rest string) {
	line = strings.TrimSpace(line)
	p := s.binary.pending
	if p.line == 0 || !hasUsualUnit(line) && !strings.Contains(line, "\t  ") {
		return line
	}
	result, err := parseFigures(figures.FindString(line))
	if err != nil {
		return line
	}
	s.add(number, p.name, result)
	return ""
}

func (s *scanner) add(number int, name string, r Result) {
	b := &s.binary
	r.Line, r.Name, r.Package = number, name, cmp.Or(b.header.pkg, s.pkg)
	if !b.started {
		r.Package = cmp.Or(r.Package, b.config["pkg"])
	}
	if !r.doubtful {
		b.pending, b.passed, b.measured, s.header = pending{}, false, true, header{}
	}
	// "0 NaN ns/op" is a late b.Skip, or a panic: the binary can print PASS and exit with 0
	// before the runtime reports it.
	if r.Iterations == 0 && math.IsNaN(r.Values[0].Number) {
		s.out.Failures = append(s.out.Failures, Failure{r.Package, name, aborted})
		return
	}
	b.results = append(b.results, r)
}

func hasUsualUnit(text string) bool {
	return strings.Contains(text, "/op") || strings.Contains(text, "/msg")
}

// parseFigures parses what follows a name: iterations, then values with their units.
func parseFigures(text string) (r Result, err error) {
	fields := strings.Fields(text)
	if len(fields) < 2 {
		return r, errors.New("missing measurements")
	}
	if r.Iterations, err = strconv.Atoi(fields[0]); err != nil || r.Iterations < 0 {
		return r, fmt.Errorf("%.40q is not an iteration count", fields[0])
	}
	for pair := range slices.Chunk(fields[1:], 2) {
		number, err := strconv.ParseFloat(pair[0], 64)
		if err != nil {
			return r, fmt.Errorf("%.40q is not a number", pair[0])
		}
		unit := pair[len(pair)-1]
		if _, err := strconv.ParseFloat(unit, 64); err == nil {
			return r, fmt.Errorf("missing units after %v", number)
		}
		r.Values = append(r.Values, Value{number, unit})
	}
	return r, nil
}

// isTruncated reports whether a last line without a newline is an incomplete result. Editors
// and shells drop the final newline, so that alone is no sign.
func (b *binary) isTruncated(line string) bool {
	m := leadingName.FindStringSubmatch(line)
	if b.passed || m == nil || m[1] == "" {
		return !b.passed && b.measured && strings.HasPrefix("Benchmark", line)
	}
	last, err := parseFigures(line[len(m[0]):])
	if err != nil {
		return true
	}
	unit := last.Values[len(last.Values)-1].Unit
	complete := hasUsualUnit(unit) || strings.HasSuffix(unit, "/s")
	for _, r := range b.results {
		if r.Name == m[1] && len(r.Values) > len(last.Values) {
			return true
		}
		complete = complete || slices.ContainsFunc(r.Values, func(v Value) bool { return v.Unit == unit })
	}
	return !complete
}
