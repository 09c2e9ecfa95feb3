package gate

import (
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// harnessMetrics are the columns of the published CSV that mean one thing in logos-delivery's harness and
// another in msgpath. Its percentiles in macro are of the gaps between arrivals, its heap excludes the
// archived payloads, and it counts collections since the start of the process.
var harnessMetrics = []string{verdict.MessageTime + " p50", verdict.MessageTime + " p99", verdict.LiveHeap, verdict.Collections}

// otherMeaning returns why a figure of the run must not be compared with that of the base, or "" if it may.
func (s *subject) otherMeaning(r *Result) string {
	otherHarness := s.run.Environment[format.HarnessKey] != s.base.Environment[format.HarnessKey]
	if !slices.Contains(harnessMetrics, r.Metric) || !otherHarness && !s.aligned[r.Series] {
		return ""
	}
	return r.Metric + " depends on the harness, and the run and the base may be from different ones: give the unedited output of one harness for both"
}
