package verdict

import (
	"cmp"
	"fmt"
	"regexp"
	"sort"
	"strings"
)

// The lines with which logos-delivery's benchmark harness begins and ends its output.
const (
	harnessBegin = "=== message_path_bench ==="
	harnessEnd   = "=== done ==="
)

// Lines of the harness, after any prefix of a CI log. It prints the header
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

// applyHarnessLog completes the rows of a log with what only the text around them says. A log may have
// several executions of the harness, each of which numbers its runs from 1. And a row does not show that its
// run is invalid: after a timeout, msgs is the number of messages that arrived.
func applyHarnessLog(log string, rows []row) error {
	lastRun := make(map[Series]int)
	firstLines := make(map[string]int) // of the executions, by their tables
	remaining := rows
	firstLine := 1
	finished := true
	for i, execution := range strings.Split(log, harnessBegin) {
		lastLine := firstLine + strings.Count(execution, "\n")
		count := sort.Search(len(remaining), func(j int) bool { return remaining[j].fileLine > lastLine })
		own := remaining[:count]
		remaining = remaining[count:]

		if table, hasRows := harnessTable(execution); hasRows {
			table = strings.TrimSpace(table)
			if original, isCopy := firstLines[table]; isCopy {
				return fmt.Errorf("lines %d and %d begin the same output of the harness: remove one copy", original, firstLine)
			}
			firstLines[table] = firstLine
		}
		firstLine = lastLine

		continueNumbers(own, lastRun)
		markLosses(own, execution)
		if i > 0 && !strings.Contains(execution, harnessEnd) {
			finished = false
		}
	}
	if !finished { // that execution may have no row of its own
		for i := range rows {
			rows[i].unusable = cmp.Or(rows[i].unusable, `a run of the harness ends without "`+harnessEnd+`"`)
		}
	}
	return nil
}

// continueNumbers numbers the runs of rows after the last run of their series, and updates that.
func continueNumbers(rows []row, lastRun map[Series]int) {
	for i := range rows {
		rows[i].run += lastRun[rows[i].Series]
	}
	for _, r := range rows {
		lastRun[r.Series] = max(lastRun[r.Series], r.run)
	}
}

// markLosses marks the rows of one execution that the harness has warned about.
func markLosses(rows []row, execution string) {
	lost := make(map[string]string)
	for _, m := range harnessLoss.FindAllStringSubmatch(execution, -1) {
		lost[m[1]] = "only " + m[2] + " of " + m[3] + " messages arrived"
	}
	for i, r := range rows {
		rows[i].unusable = cmp.Or(lost[r.Scenario], r.unusable)
	}
}
