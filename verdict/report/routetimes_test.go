package report

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// Only the time of a large message decides, so filter comes before a route with more events or a slower small message.
func TestTimedRoutesAreRankedByCPUTime(t *testing.T) {
	p := routesPage(t)
	if times := newView(p).Routes.Times; times != nil {
		t.Errorf("routes without samples have the times %v", times)
	}
	if text := RouteTimes(p.Run); text != "" {
		t.Errorf("routes without samples have the table %s", text)
	}
	for path, seconds := range map[string]float64{
		"filter/100B": 1e-5, "filter/100kB": 2e-3, "outbox-resend/100B": 5e-4, "outbox-resend/100kB": 1e-3,
	} {
		series := verdict.Series{Scenario: verdict.RouteScenario, Path: path}
		p.Run.Samples = append(p.Run.Samples, verdict.Sample{Series: series, Run: 1, Metric: verdict.CPUTime, Value: seconds})
	}
	const want = "filter 100B 10.0 µs n/a 1 0 0 1 0 filter 100kB 2.00 ms n/a 1 0 0 1 0 outbox-resend 100B 500 µs"
	if got := strings.Join(strings.Fields(RouteTimes(p.Run)), " "); !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
	wantText(t, p, "CPU time per message, the highest at 100 kB first", "real processes take up to twice as long")
}
