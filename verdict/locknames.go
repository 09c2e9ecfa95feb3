package verdict

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/format"
)

// These patterns match the scenarios and paths that a lock file escapes with a leading backslash. Without it, the
// scenario "#x" would start a comment, the scenario "unreached" would start the line of a site without events, and the
// path "-" would be read as the empty path. A name that already looks escaped gets one more backslash.
var (
	reservedScenario = regexp.MustCompile(`^\\*(#|unreached$)`)
	reservedPath     = regexp.MustCompile(`^\\*-$`)
)

// formatLockSeries returns the scenario and path of s as the two words that a lock file has for them.
func formatLockSeries(s Series) string {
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

// parseLockSeries is the inverse of formatLockSeries.
func parseLockSeries(scenario, path string) Series {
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

// formatPrefix begins the lines of a lock file that name the format of the results from which it was written. The first
// such line gives the default, as in "# format: bench". Each series with a different format has a line of its own, with
// its scenario and path after the format.
const formatPrefix = "# format: "

// formatLines returns a lock file's lines that begin with formatPrefix. The indexed record must have a run.
func formatLines(index *Index) string {
	formatOf := func(s Series) format.Format {
		part := index.Of(s)
		return part.formatOf(part.Runs[0]).Source()
	}
	all := index.Series()
	slices.SortFunc(all, func(a, b Series) int { return ComparePlaces(Place{Series: a}, Place{Series: b}) })
	defaultFormat := formatOf(all[0])
	lines := formatPrefix + string(defaultFormat) + "\n"
	for _, s := range all {
		if f := formatOf(s); f != defaultFormat {
			lines += fmt.Sprintf("%s%s %s\n", formatPrefix, f, formatLockSeries(s))
		}
	}
	return lines
}

// lockFormats holds the formats that a lock file names. A lock file from an earlier release names none.
type lockFormats struct {
	defaultFormat format.Format
	overrides     map[Series]format.Format
}

func readFormatLines(text string) (lockFormats, error) {
	formats := lockFormats{overrides: make(map[Series]format.Format)}
	lineNumber := 0
	for line := range strings.Lines(text) {
		lineNumber++
		rest, isFormat := strings.CutPrefix(strings.TrimSpace(line), formatPrefix)
		if !isFormat {
			continue
		}
		words := strings.Fields(rest)
		f, err := format.Parse(words[0])
		switch {
		case err != nil:
			return formats, fmt.Errorf("line %d: %w", lineNumber, err)
		case len(words) == 1:
			formats.defaultFormat = f
		case len(words) == 3:
			formats.overrides[parseLockSeries(words[1], words[2])] = f
		default:
			return formats, fmt.Errorf("line %d: want a format, and optionally a scenario and a path, after %q", lineNumber, formatPrefix)
		}
	}
	return formats, nil
}

// apply sets the format of each run for which the lock names one.
func (l lockFormats) apply(runs []Run) {
	for i, run := range runs {
		if f := cmp.Or(l.overrides[run.Series], l.defaultFormat); f != "" {
			runs[i].Format = string(f.Lock())
		}
	}
}
