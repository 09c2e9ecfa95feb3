package verdict_test

import (
	"slices"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestIndexAgreesWithScan(t *testing.T) {
	for _, name := range []string{"../docs/examples/after.json", "../docs/examples/relay.trace", "../msgpath.lock"} {
		r, err := verdict.ReadFiles(name)
		if err != nil {
			t.Fatal(err)
		}
		r.Facts[0].Site = "-" // mix a total (site "-") with the counts by call site
		x := r.Index()
		for _, f := range r.Facts {
			for _, metric := range append(verdict.ExactMetrics(), verdict.Rate, verdict.Unexplained, "latency p99") {
				for _, where := range []verdict.Where{{}, {Node: verdict.RoleReceiver}, {Site: f.Site}, {Node: f.Node, Site: f.Site}} {
					if got, want := x.Values(f.Series, metric, where), r.Values(f.Series, metric, where); !slices.Equal(got, want) {
						t.Errorf("%s: %s, %s, %v: got %v, want %v", name, f.Name(), metric, where, got, want)
					}
				}
			}
			if got, want := x.LinesAt(f.Place), r.LinesAt(f.Place); !slices.Equal(got, want) {
				t.Errorf("%s: lines at %v: got %v, want %v", name, f.Place, got, want)
			}
		}
	}
}
