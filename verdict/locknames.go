package verdict

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/format"
)

// Names that a lock writes after a backslash, because they would otherwise read as a comment, an
// unreached site or an empty path. So does a name that looks like such an escaped one.
var (
	reservedScenario = regexp.MustCompile(`^\\*(#|unreached$)`)
	reservedPath     = regexp.MustCompile(`^\\*-$`)
)

// lockName returns the two words that name a series in a lock.
func lockName(s Series) string {
	if reservedScenario.MatchString(s.Scenario) {
		s.Scenario = `\` + s.Scenario
	}
	switch {
	case s.Path == "":
		s.Path = "-"
	case reservedPath.MatchString(s.Path):
		s.Path = `\` + s.Path
	}
	return s.Scenario + " " + s.Path
}

// lockSeries is the inverse of lockName.
func lockSeries(scenario, path string) Series {
	if reservedScenario.MatchString(scenario) {
		scenario = strings.TrimPrefix(scenario, `\`)
	}
	switch {
	case path == "-":
		path = ""
	case reservedPath.MatchString(path):
		path = path[1:]
	}
	return Series{scenario, path}
}

// formatHead begins the line of a lock that names the format in which its counts were measured. If
// some series have another, each of them has a further line, with its scenario and path after the format.
const formatHead = "# format: "

// formatLines returns the lines that begin with formatHead. The record must have a run.
func formatLines(index *Index) string {
	formatOf := func(s Series) format.Format {
		of := index.Of(s)
		return of.formatOf(of.Runs[0]).Source()
	}
	all := index.Series()
	slices.SortFunc(all, func(a, b Series) int { return ComparePlaces(Place{Series: a}, Place{Series: b}) })
	usual := formatOf(all[0])
	lines := formatHead + string(usual) + "\n"
	for _, s := range all {
		if f := formatOf(s); f != usual {
			lines += fmt.Sprintf("%s%s %s\n", formatHead, f, lockName(s))
		}
	}
	return lines
}

// lockFormats are the formats that a lock names. The lock of an earlier release names none.
type lockFormats struct {
	usual  format.Format
	others map[Series]format.Format
}

func readFormatLines(text string) (lockFormats, error) {
	formats := lockFormats{others: make(map[Series]format.Format)}
	number := 0
	for line := range strings.Lines(text) {
		number++
		rest, isFormat := strings.CutPrefix(strings.TrimSpace(line), formatHead)
		if !isFormat {
			continue
		}
		words := strings.Fields(rest)
		f, err := format.Parse(words[0])
		switch {
		case err != nil:
			return formats, fmt.Errorf("line %d: %w", number, err)
		case len(words) == 1:
			formats.usual = f
		case len(words) == 3:
			formats.others[lockSeries(words[1], words[2])] = f
		default:
			return formats, fmt.Errorf("line %d: want a format, and optionally a scenario and a path, after %q", number, formatHead)
		}
	}
	return formats, nil
}

// apply sets the format of each run for which the lock names one.
func (l lockFormats) apply(runs []Run) {
	for i, run := range runs {
		if f := cmp.Or(l.others[run.Series], l.usual); f != "" {
			runs[i].Format = string(f.Lock())
		}
	}
}
