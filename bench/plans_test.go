package bench

import (
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"unicode/utf8"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
)

// Each built-in comparison (Plan) must run without losing messages, measure its ratios, and restore the process's GC
// settings and GOMAXPROCS.
func TestPlans(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	settings := func() [3]int64 {
		percent := debug.SetGCPercent(100)
		debug.SetGCPercent(percent)
		return [3]int64{int64(percent), debug.SetMemoryLimit(-1), int64(runtime.GOMAXPROCS(0))}
	}
	before := settings()
	for _, p := range Plans() {
		t.Run(p.Name, func(t *testing.T) {
			if len(p.Options.Arms) > 3 {
				testutil.Slow(t)
			}
			o := p.Options
			o.Runs, o.Messages, o.WarmupMicro, o.WarmupMacro, o.Profile = 1, 20, 2, 2, smallOptions().Profile
			o.Nodes, o.Degree = 3, 2
			for i := range o.Arms {
				o.Arms[i].messages = min(o.Arms[i].messages, 50)
				o.Arms[i].rate *= 10
			}
			judged := verdict.JudgeRatios(mustRun(t, o), p.Ratios)
			var text strings.Builder
			if err := verdict.WriteRatios(&text, judged, false); err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(text.String()) {
				if utf8.RuneCountInString(line) > 101 {
					t.Errorf("a line has more than 100 columns: %s", line)
				}
			}
			t.Log("\n" + text.String())
			for _, j := range judged {
				if j.Runs != 1 && j.Metric != verdict.LiveHeap && (counters.Enabled || j.Metric != verdict.DeliveryIDHashes) || math.IsInf(j.Median, 0) {
					t.Errorf("%s of %s was not measured", j.Metric, j.Name)
				}
			}
		})
	}
	if after := settings(); after != before {
		t.Errorf("the process is left with %v, was %v", after, before)
	}
}
