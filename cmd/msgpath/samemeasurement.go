package main

import (
	"slices"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/gate"
)

// sameMeasurement is the cause of exit code 4 if a result is compared with its own copy. That happens when the code
// does not compile, or a benchmark does not finish, so that the earlier result stays in place.
const sameMeasurement = "both sides are the same measurement: run the benchmark again"

// isSameMeasurement reports whether before and after are copies of one result in one format. Equal figures do not show
// that, because another program may run on a simulated clock, and repeat even its times. So the result must also have
// what no second measurement repeats: its start time, or the samples of package bench, which names the workload.
func isSameMeasurement(before, after verdict.Record) bool {
	hasSamplesOfBench := before.Settings["workload"] != "" && len(before.Samples) > 0
	isUnique := !before.MeasuredAt.IsZero() || hasSamplesOfBench
	hasEqualFigures := slices.Equal(before.Facts, after.Facts) && slices.Equal(before.Samples, after.Samples)
	return isUnique && hasEqualFigures && before.MeasuredAt.Equal(after.MeasuredAt)
}

// markChangesUnexamined marks each passing limit on a change as not examined. It is for the results of a run whose base
// is the same measurement. Limits with only fixed bounds do not use the base, so their verdicts stand.
func markChangesUnexamined(results []gate.Result) {
	for i, r := range results {
		if r.Base != nil && r.Status == gate.Holds {
			results[i].Status, results[i].Cause = gate.Unexamined, sameMeasurement
		}
	}
}
