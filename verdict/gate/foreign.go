package gate

import (
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// harnessMetrics are the columns of the published CSV that mean one thing in logos-delivery's harness and
// another in msgpath. In logos-delivery's harness, the percentiles of the macro scenario measure the gaps between
// arrivals, the heap excludes the archived payloads, and collections are counted since the start of the process.
var harnessMetrics = []string{verdict.MessageTime + " p50", verdict.MessageTime + " p99", verdict.LiveHeap, verdict.Collections}

// harnessMismatch returns why r must not be compared with the base: its metric is one of harnessMetrics, and the two
// records may come from different harnesses. It returns "" if r may be compared.
func (s *subject) harnessMismatch(r *Result) string {
	harnessDiffers := s.run.Environment[format.HarnessKey] != s.base.Environment[format.HarnessKey]
	if !slices.Contains(harnessMetrics, r.Metric) || !harnessDiffers && !s.hasAlignedPath[r.Series] {
		return ""
	}
	return r.Metric + " depends on the harness, and the run and the base may be from different ones: give the unedited output of one harness for both"
}
