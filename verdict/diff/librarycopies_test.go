package diff_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

func TestMovedCopy(t *testing.T) {
	// Two source lines copy by calling bytes.Reader.Read: "fill" through a library, and "parse" directly.
	buffered, direct := work{"copy", "fill", 1, 0, 4000}, work{"copy", "parse", 1, 1, 4000}
	added := work{"copy", "send", 1, 1, 4000}
	run := func(works ...work) verdict.Record {
		r := benchmark("A", 4000, works...)
		for i, w := range works {
			if w.stack == buffered.stack || w.stack == direct.stack {
				r.Chains[i].Frames = slices.Insert(r.Chains[i].Frames, 0, "bytes.(*Reader).Read bytes/reader.go:44")
			}
		}
		return r
	}
	for name, tt := range map[string]struct {
		before, after verdict.Record
		want          string // the verdict and the named lines
	}{
		"only moved":                    {run(buffered), run(direct), "SAME"},
		"moved beside a new copy":       {run(buffered), run(direct, added), "WORSE send"},
		"beside a new one in a library": {run(buffered), run(direct, work{"copy", "send", 1, 0, 4000}), "WORSE send"},
		"moved back":                    {run(direct, added), run(buffered), "BETTER send"},
		"the library still copies":      {run(buffered), run(buffered, direct, added), "WORSE parse send"},
		"the library copied less":       {run(work{"copy", "fill", 1, 0, 100}), run(direct, added), "WORSE parse send"},
		"another copy has gone":         {run(work{"copy", "box", 1, 0, 4000}), run(direct, added), "WORSE parse send"},
	} {
		r := diff.Compare(tt.before, tt.after, diff.Options{})
		got := []string{r.Verdict}
		for _, cause := range r.Causes {
			for _, line := range cause.Lines {
				got = append(got, cause.Source[line])
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}

	totals := diff.Compare(run(buffered), run(direct, added), diff.Options{}).Totals
	if want := (diff.Total{Event: "copy", Unit: "bytes", Before: 4000, After: 8000}); totals[0].Rows[0] != want {
		t.Errorf("the totals are %+v, want %+v", totals, want)
	}
}
