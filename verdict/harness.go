package verdict

import (
	"regexp"
	"strings"
)

// Lines of logos-delivery's benchmark harness, after any prefix of a CI log. It prints the header
// once, and then for each scenario some text and a row that begins with "CSV,".
var (
	harnessRow    = regexp.MustCompile(`(?m)(?:^|[ \t])CSV,(.*,\d+,.*)$`)
	harnessHeader = regexp.MustCompile(`(?:^|[ \t])(?:CSV,)?(scenario,msgs,.*)`)
	harnessLoss   = regexp.MustCompile(`WARNING (\S+): only (\d+)/(\d+) messages received`)
)

// harnessTable returns the CSV in the output of the harness, with every row on its original line.
func harnessTable(text string) (table string, found bool) {
	if !strings.Contains(text, "CSV,") || !harnessRow.MatchString(text) {
		return text, false
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		if m := harnessHeader.FindStringSubmatch(line); m != nil {
			out.WriteString(m[1])
		} else if m := harnessRow.FindStringSubmatch(line); m != nil {
			out.WriteString(m[1])
		}
		out.WriteString("\n")
	}
	return out.String(), true
}

// markHarnessFailures marks the runs that the harness's text shows to be invalid. Its rows do not:
// after a timeout, msgs is the number of messages that arrived.
func (r *Record) markHarnessFailures(text string) {
	lost := make(map[string]string)
	for _, m := range harnessLoss.FindAllStringSubmatch(text, -1) {
		lost[m[1]] = "only " + m[2] + " of " + m[3] + " messages arrived"
	}
	unfinished := strings.Count(text, "=== message_path_bench ===") > strings.Count(text, "=== done ===")
	for i, run := range r.Runs {
		if lost[run.Scenario] != "" {
			r.Runs[i].Unusable = lost[run.Scenario]
		} else if unfinished {
			r.Runs[i].Unusable = `the output of the harness ends without "=== done ==="`
		}
	}
}
