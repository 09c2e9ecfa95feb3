package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// HasExactBytes reports whether the runs of p before and after the change had the same workload, and have exact byte
// counts for each call site.
func (c *Comparison) HasExactBytes(p Pair) bool {
	lacksBytes := func(f verdict.Fact) bool { return f.Count > 0 && f.Bytes == 0 }
	// If a result file has only rounded bytes, they are stored as samples under the name of the exact metric.
	isRounded := func(s verdict.Sample) bool { return verdict.IsExact(s.Metric) }
	for _, side := range []*verdict.Record{c.Before.Of(p.Series), c.After.Of(p.Series)} {
		if slices.ContainsFunc(side.Facts, lacksBytes) || slices.ContainsFunc(side.Samples, isRounded) {
			return false
		}
	}
	return p.Sides().AllowExactBytes() && c.Before.Settings["workload"] == c.After.Settings["workload"]
}

// OtherWorkload says why the bytes of a pair cannot be compared at all, or returns "".
func (c *Comparison) OtherWorkload(p Pair) string {
	before := workloadOf(c.Before.Settings)
	after := workloadOf(c.After.Settings)
	if before.contradicts(after) || after.contradicts(before) {
		return fmt.Sprintf("the workload was %s, and is %s", before, after)
	}
	sizeBefore := c.Before.Values(p.Series, verdict.MessageSize, verdict.Where{})
	sizeAfter := c.After.Values(p.Series, verdict.MessageSize, verdict.Where{})
	known := len(sizeBefore) > 0 && len(sizeAfter) > 0
	if known && !rule.SameMessages(verdict.Median(sizeBefore), verdict.Median(sizeAfter)) {
		return "the traced messages differ in size"
	}
	return ""
}

// A workload is what a record says about the messages that were sent. profile names the mix of message sizes, and
// description is a longer text that includes the profile. A lock file (stored baseline counts) has only the
// description, and the published CSV of another implementation has only the profile.
type workload struct{ description, profile string }

func workloadOf(settings map[string]string) workload {
	return workload{description: settings["workload"], profile: settings["profile"]}
}

func (w workload) String() string { return cmp.Or(w.description, w.profile) }

// contradicts reports whether w and other cannot describe the same workload. Case and spaces do not matter.
func (w workload) contradicts(other workload) bool {
	fold := func(text string) string { return strings.ToLower(strings.ReplaceAll(text, " ", "")) }
	differ := func(a, b string) bool { return a != "" && b != "" && fold(a) != fold(b) }
	if w.description != "" && w.profile == "" && other.description == "" {
		return !strings.Contains(fold(w.description), fold(other.profile))
	}
	return differ(w.description, other.description) || differ(w.profile, other.profile)
}
