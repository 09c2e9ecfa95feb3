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

// Patterns for the lines of the harness, which may follow a prefix that a CI log has added. The harness prints the
// header once, and then for each scenario some text and a row that begins with "CSV,".
var (
	harnessRow         = regexp.MustCompile(`(?m)(?:^|[ \t])CSV,(.*,\d+,.*)$`)
	harnessHeader      = regexp.MustCompile(`(?:^|[ \t])(?:CSV,)?(scenario,msgs,.*)`)
	harnessLossWarning = regexp.MustCompile(`WARNING (\S+): only (\d+)/(\d+) messages received`)
)

// harnessTable extracts the CSV from the output of the harness. It replaces all other lines with empty ones, so that
// each row keeps its line number. If text is not such output, harnessTable returns it unchanged and false.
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

// applyHarnessLog corrects the run numbers of rows and marks invalid runs, using the other lines of the harness's log.
// The numbers need correcting because a log may have several executions of the harness, each of which numbers its runs
// from 1. A row alone does not show that its run lost messages: after a timeout, the column msgs simply has the number
// of messages that arrived.
func applyHarnessLog(log string, rows []row) error {
	lastRun := make(map[Series]int)
	firstLineByTable := make(map[string]int) // maps the CSV text of each execution to the execution's first line
	remaining := rows
	firstLine := 1
	allFinished := true
	for i, execution := range strings.Split(log, harnessBegin) {
		lastLine := firstLine + strings.Count(execution, "\n")
		count := sort.Search(len(remaining), func(j int) bool { return remaining[j].fileLine > lastLine })
		executionRows := remaining[:count]
		remaining = remaining[count:]

		if table, hasRows := harnessTable(execution); hasRows {
			table = strings.TrimSpace(table)
			if original, isCopy := firstLineByTable[table]; isCopy {
				return fmt.Errorf("lines %d and %d begin the same output of the harness: remove one copy", original, firstLine)
			}
			firstLineByTable[table] = firstLine
		}
		firstLine = lastLine

		renumberRuns(executionRows, lastRun)
		markLosses(executionRows, execution)
		if i > 0 && !strings.Contains(execution, harnessEnd) {
			allFinished = false
		}
	}
	if !allFinished { // mark all rows, because the unfinished execution may have printed none
		for i := range rows {
			rows[i].unusable = cmp.Or(rows[i].unusable, `a run of the harness ends without "`+harnessEnd+`"`)
		}
	}
	return nil
}

// renumberRuns adds to each row's run number the highest number that its series has had so far, which is in lastRun.
// It then updates lastRun.
func renumberRuns(rows []row, lastRun map[Series]int) {
	for i := range rows {
		rows[i].run += lastRun[rows[i].Series]
	}
	for _, r := range rows {
		lastRun[r.Series] = max(lastRun[r.Series], r.run)
	}
}

// markLosses marks as invalid the rows of one execution for which the harness has warned of lost messages.
func markLosses(rows []row, execution string) {
	lossByScenario := make(map[string]string)
	for _, m := range harnessLossWarning.FindAllStringSubmatch(execution, -1) {
		lossByScenario[m[1]] = "only " + m[2] + " of " + m[3] + " messages arrived"
	}
	for i, r := range rows {
		rows[i].unusable = cmp.Or(lossByScenario[r.Scenario], r.unusable)
	}
}
