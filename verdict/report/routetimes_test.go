package report

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// Only the time of a large message decides, so filter comes before a route with more events or a slower small message.
func TestTimedRoutesAreRankedByCPUTime(t *testing.T) {
	p := routesPage(t)
	if times := newView(p).Routes.Times.Rows; times != nil {
		t.Errorf("routes without samples have the times %v", times)
	}
	if text := RouteTimes(p.Run); text != "" {
		t.Errorf("routes without samples have the table %s", text)
	}
	addTimes(&p.Run, map[string]float64{
		"filter/100B": 1e-5, "filter/100kB": 2e-3, "outbox-resend/100B": 5e-4, "outbox-resend/100kB": 1e-3,
	})
	const want = "filter 100B 10.0 µs n/a 1 0 0 1 0 filter 100kB 2.00 ms n/a 1 0 0 1 0 outbox-resend 100B 500 µs"
	if got := strings.Join(strings.Fields(RouteTimes(p.Run)), " "); !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
	wantText(t, p, "CPU time per message, the highest at 100 kB first", "real processes take up to twice as long",
		"Of the timed routes, filter is the slowest: 2.00 ms of CPU time for a message of 100kB.")
}

// smallRoutes returns the runs of routesPage's routes with a small payload.
func smallRoutes(t *testing.T) verdict.Record {
	t.Helper()
	all := routesPage(t).Run
	return all.Only(func(s verdict.Series, _ int) bool { return strings.HasSuffix(s.Path, "/100B") })
}

// addTimes gives each route's series in seconds, such as "store/100B", that CPU time.
func addTimes(r *verdict.Record, seconds map[string]float64) {
	for path, value := range seconds {
		series := verdict.Series{Scenario: verdict.RouteScenario, Path: path}
		r.Samples = append(r.Samples, verdict.Sample{Series: series, Run: 1, Metric: verdict.CPUTime, Value: value})
	}
}

func wantOrderOfTimes(t *testing.T, p Page, want ...string) {
	t.Helper()
	var got []string
	for _, row := range newView(p).Routes.Times.Rows {
		got = append(got, row.series.Path)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the times have the order %q, want %q", got, want)
	}
}

func TestRoutesWithOnlySmallPayloadsAreRankedByThose(t *testing.T) {
	p := Page{Run: smallRoutes(t)}
	wantRoutes(t, p, "outbox-resend: 0 2 1 1 1 5", "filter: 1 0 0 1 0 2", "store: 1 0 0 1 0 2")
	wantText(t, p, "Events per message of 100 B on all nodes", "The route outbox-resend has the most events")
	if notes := strings.Join(newView(p).Routes.Notes, " "); strings.Contains(notes, "ayloads") || strings.Contains(notes, "next column") {
		t.Errorf("the notes explain columns that the table lacks: %s", notes)
	}

	addTimes(&p.Run, map[string]float64{"filter/100B": 1e-5, "store/100B": 3e-5, "outbox-resend/100B": 2e-5})
	wantOrderOfTimes(t, p, "store/100B", "outbox-resend/100B", "filter/100B")
	wantText(t, p, "CPU time per message, the highest at 100 B first")
}

func TestRoutesWithoutALargePayloadFollowInTheOrderOfTheirTimes(t *testing.T) {
	p := Page{Run: smallRoutes(t)}
	addUntimed(&p.Run, largeSeries("sync"), "", "client sync.client decode")
	addTimes(&p.Run, map[string]float64{"filter/100B": 1e-5, "store/100B": 3e-5, "sync/100kB": 2e-5})
	wantOrderOfTimes(t, p, "sync/100kB", "store/100B", "filter/100B")
	wantText(t, p, "the highest at 100 kB first", "Events per message of 100 kB on all nodes")
}

// timedRoute returns a result of msgpath bench routes, with seven runs of the route filter.
func timedRoute(seconds, allocated float64, work ...string) (r verdict.Record) {
	series := largeSeries("filter")
	for i := range 7 {
		var run verdict.Record
		addUntimed(&run, series, "A server pushes a message to a client.", work...)
		run.Samples = []verdict.Sample{
			{Series: series, Run: 1, Metric: verdict.CPUTime, Value: seconds * (1 + float64(i-3)/1000)},
			{Series: series, Run: 1, Metric: verdict.Allocated, Value: allocated},
		}
		r.Append(run)
	}
	return r
}

func TestRisenTimesOfRoutesAreMarkedAndLinked(t *testing.T) {
	const encode = "server filter.push encode"
	before, after := timedRoute(1e-3, 100e3, encode), timedRoute(2e-3, 400e3, encode, "server filter.push hash")
	compared := diff.Compare(before, after, diff.Options{})
	html := string(render(t, WriteHTML, Page{Run: after, Before: &before, Diff: &compared}))
	_, times, _ := strings.Cut(html, `<table class="times">`)
	times, belowTimes, _ := strings.Cut(times, "</table>")
	for _, want := range []string{`id="times-1-1"><mark>2.00 ms (`, `id="times-1-2"><mark>400 kB (`, "<mark>1 ("} {
		if !strings.Contains(times, want) {
			t.Errorf("the table of times lacks %s:\n%s", want, times)
		}
	}
	for _, id := range []string{"times-1-1", "times-1-2"} {
		if !strings.Contains(html, `See the times of <a href="#`+id+`">route filter/100kB</a>`) {
			t.Errorf("no link leads to %s", id)
		}
	}
	if !strings.HasPrefix(belowTimes, "\n</div>\n<p>"+routeTimesNote) {
		t.Error("the note on the times does not follow them")
	}
	if strings.Contains(html, "msgpath bench routes ranks") {
		t.Error("the page advises the command that made it")
	}
}
