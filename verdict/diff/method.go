package diff

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// Package bench records in these words which runs it has pinned to a CPU. The builds of earlier commits, which
// msgpath bench-diff runs, write them too.
const (
	allOnOneCPU   = "interleaved slices on one CPU"        // a value of the setting verdict.Timing
	microOnOneCPU = "interleaved slices, micro on one CPU" // likewise
	pinningFailed = "Workers were not pinned to a CPU"     // begins a limitation, as on macOS
)

// describeCPUs returns a sentence that says which times of two interleaved records were taken on one CPU. It returns ""
// if the records show that for none of times.
func describeCPUs(before, after *verdict.Record, times []Time) string {
	timing := after.Condition(verdict.Timing)
	if !areInterleaved(before, after) || before.Condition(verdict.Timing) != timing {
		return ""
	}
	for _, limitation := range slices.Concat(before.Limitations, after.Limitations) {
		if strings.HasPrefix(limitation, pinningFailed) {
			return ""
		}
	}
	hasMicro := slices.ContainsFunc(times, func(t Time) bool { return t.Scenario == "micro" })
	switch {
	case timing == allOnOneCPU:
		return "Both builds ran on one CPU, which hides lock contention."
	case timing == microOnOneCPU && hasMicro:
		return "In micro, both builds ran on one CPU."
	}
	return ""
}

// timeMethod returns the paragraph above the tables of times, or "" if they need none.
func (r Result) timeMethod() string {
	text := r.cpuNote
	if slices.ContainsFunc(r.Times, func(t Time) bool { return t.Ratio != 0 }) {
		text += " The change is a trimmed geometric mean of the ratios in pairs of runs, so it can differ from " +
			"the change between the two medians."
	}
	return strings.TrimSpace(text)
}
