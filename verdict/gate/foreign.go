package gate

import (
	"slices"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// harnessMetrics are the metrics that the benchmark harness of logos-delivery, the Nim relay whose published CSV
// msgpath reads, defines differently from msgpath. In that harness, the percentiles of the macro scenario measure the
// gaps between arrivals, the heap excludes the archived payloads, and garbage collections are counted since the start
// of the process.
var harnessMetrics = []string{verdict.MessageTime + " p50", verdict.MessageTime + " p99", verdict.LiveHeap, verdict.Collections}

// harnessMismatch returns why r must not be compared with the base (the earlier run): r.Metric is one of
// harnessMetrics, and the two runs may come from different harnesses. It returns "" if r may be compared.
func (s *judgeState) harnessMismatch(r *Result) string {
	harnessDiffers := s.run.Environment[format.HarnessKey] != s.base.Environment[format.HarnessKey]
	if !slices.Contains(harnessMetrics, r.Metric) || !harnessDiffers && !s.isPathlessInOne[r.Series] {
		return ""
	}
	return r.Metric + " depends on the harness, and the run and the base may be from different ones: give the unedited output of one harness for both"
}
