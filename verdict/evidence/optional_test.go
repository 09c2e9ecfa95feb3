package evidence

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/verdict"
)

// A lock file may list optional series, such as those with +waku or +line. A run may lack all optional series of one
// kind, but it fails if it lacks only some of them.
func TestMissingOptionalSeries(t *testing.T) {
	const plain, waku, line = "macro zerocopy", "macro zerocopy+waku", "mesh zerocopy+line"
	all := []string{plain, waku, "macro raw+waku", line, "mesh raw+line"}
	lockOf := func(series ...string) verdict.Record {
		text := "# Counts and bytes per message by scenario, path, node, site and event. Written by: msgpath lock\n"
		for _, s := range series {
			text += s + " B relay.gossip_id id_hash 1.000 60.000\n"
		}
		r, err := verdict.Read([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for _, c := range []struct {
		before, after []string
		missing       string
	}{
		{all, []string{plain}, ""},
		{[]string{plain}, all, ""},
		{all, []string{plain, waku}, "macro raw+waku"},
		{all, []string{plain, line}, "mesh raw+line"},
		{all, all[1:], plain},
	} {
		var missing []string
		for _, gap := range Match(lockOf(c.before...), lockOf(c.after...)).Gaps {
			if gap.Kind != outcome.Note {
				missing = append(missing, gap.Name())
			}
		}
		if got := strings.Join(missing, ", "); got != c.missing {
			t.Errorf("%v after %v lacks %q, want %q", c.after, c.before, got, c.missing)
		}
	}
}

// A call site that no longer does any work has no sample. That must not count as a missing metric.
func TestPerSiteMetricsAreNotRequired(t *testing.T) {
	series := verdict.Series{Scenario: "mesh", Path: "zerocopy"}
	r := verdict.Record{Samples: []verdict.Sample{
		{Series: series, Run: 1, Metric: verdict.DeliveryDecodes},
		{Series: series, Run: 1, Metric: verdict.AtSite(verdict.DeliveryDecodes, "relay.on_recv")},
	}}
	if got := Sampled(r.Index(), series); !slices.Equal(got, []string{verdict.DeliveryDecodes}) {
		t.Errorf("sampled metrics: %v", got)
	}
}
