package report

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

var macroZerocopy = verdict.Series{Scenario: "macro", Path: "zerocopy"}

// compareEdited returns the page that compares routesPage with itself after edit has changed each of its facts.
func compareEdited(t *testing.T, edit func(*verdict.Fact)) Page {
	t.Helper()
	p := routesPage(t)
	p.Before = new(routesPage(t).Run)
	for i := range p.Run.Facts {
		edit(&p.Run.Facts[i])
	}
	p.Diff = new(diff.Compare(*p.Before, p.Run, diff.Options{}))
	return p
}

func double(f *verdict.Fact) {
	f.Count *= 2
	f.Bytes *= 2
}

// riseOnRoute returns the page for one more encode on the route store.
func riseOnRoute(t *testing.T) Page {
	t.Helper()
	return compareEdited(t, func(f *verdict.Fact) {
		if f.Site == "store.server" {
			double(f)
		}
	})
}

// markedTotals returns the rows of the routes and of Waku mode that have a rise, in the form of countsOf.
func markedTotals(p Page) []string {
	v := newView(p)
	rows := slices.Concat(countsOf(v.Routes.Table), countsOf(*v.Waku))
	return slices.DeleteFunc(rows, func(row string) bool { return !strings.Contains(row, "(+") })
}

func TestRiseIsLinkedOpenAndMarked(t *testing.T) {
	for _, tt := range []struct {
		name   string
		edit   func(*verdict.Fact)
		link   string // the text of the verdict's only link
		cell   string // the text of the cell to which the link leads
		totals []string
	}{
		{
			name: "timed",
			edit: func(f *verdict.Fact) {
				if f.Series == macroZerocopy && f.Event == "encode" {
					double(f)
				}
			},
			link: "macro zerocopy", cell: "2 (+1)", totals: []string{},
		},
		{
			name: "Waku mode",
			edit: func(f *verdict.Fact) {
				if f.Path == "zerocopy+waku+light" && f.Event == "decode" {
					double(f)
				}
			},
			link: "macro zerocopy+waku+light", cell: "2 (+1)",
			totals: []string{"macro zerocopy+waku+light: 2 (+1) 1 1 0 0 4 (+1)"},
		},
		{
			name: "both sizes of a route",
			edit: func(f *verdict.Fact) {
				if f.Site == "store.server" {
					double(f)
				}
			},
			link: "route store/100B", cell: "2 (+1)", totals: []string{"store: 1 0 0 2 (+1) 0 3 (+1) 4 0"},
		},
		{
			name: "only bytes",
			edit: func(f *verdict.Fact) {
				if f.Site == "store.server" {
					f.Bytes *= 2
				}
			},
			link: "route store/100B", cell: "1 (+100 kB)", totals: []string{"store: 1 0 0 1 (+100 kB) 0 2 (+100 kB) 4 0"},
		},
		{
			name: "one message in a long run",
			edit: func(f *verdict.Fact) {
				if f.Series == macroZerocopy && f.Event == "encode" {
					f.Count += 0.0002
				}
			},
			link: "macro zerocopy", cell: "1.0002 (+0.0002)", totals: []string{},
		},
		{
			name: "a payload without a counter",
			edit: func(f *verdict.Fact) {
				if f.Site == "d.go" {
					double(f)
				}
			},
			link: "route store/100kB", cell: "2 (+1)", totals: []string{"store: 1 0 0 1 0 2 5 (+1) 0"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := compareEdited(t, tt.edit)
			if d := cmp.Diff(tt.totals, markedTotals(p)); d != "" {
				t.Errorf("marked totals (-want +got):\n%s", d)
			}

			page := strings.ReplaceAll(string(render(t, WriteHTML, p)), "&#43;", "+")
			causes := regexp.MustCompile(`(?s)<div class="causes">.*?</div>`).FindString(page)
			links := regexp.MustCompile(`<a href="#(.*?)">(.*?)</a>`).FindAllStringSubmatch(causes, -1)
			folds := regexp.MustCompile(`(?s)<details open>.*?</details>`).FindAllString(page, -1)
			if len(links) != 1 || links[0][2] != tt.link || len(folds) != 1 {
				t.Fatalf("the verdict has the links %q, and %d folds are open", links, len(folds))
			}
			if target := `id="` + links[0][1] + `"><mark>` + tt.cell + "</mark>"; !strings.Contains(folds[0], target) {
				t.Errorf("the open fold lacks %s:\n%s", target, folds[0])
			}

			above, below, _ := strings.Cut(visibleMarkdown(t, p), "\n## Where a count rose\n")
			isLinked := strings.Contains(above, "(#where-a-count-rose)")
			if !isLinked || !strings.Contains(below, "| "+tt.cell+" |") {
				t.Errorf("linked: %t, not folded:\n%s", isLinked, below)
			}
		})
	}
}

func TestSavingIsNotMarked(t *testing.T) {
	p := riseOnRoute(t)
	p.Run, p.Before = *p.Before, new(p.Run)
	p.Diff = new(diff.Compare(*p.Before, p.Run, diff.Options{}))
	page := string(render(t, WriteHTML, p))
	if strings.Contains(page, "<mark>") || strings.Contains(page, " open>") {
		t.Error("a saving is shown as a rise")
	}
}

// timedRoutes returns only the routes of p, with five runs of each. A message takes about the given CPU time.
func timedRoutes(p Page, seconds float64) (timed verdict.Record) {
	routes := p.Run.Only(func(s verdict.Series, _ int) bool { return s.Scenario == verdict.RouteScenario })
	for number := 1; number <= 5; number++ {
		for _, run := range routes.Runs {
			run.Number = number
			timed.Runs = append(timed.Runs, run)
			value := seconds * (1 + float64(number)/100)
			sample := verdict.Sample{Series: run.Series, Metric: verdict.CPUTime, Run: number, Value: value}
			timed.Samples = append(timed.Samples, sample)
		}
		for _, f := range routes.Facts {
			f.Run = number
			timed.Facts = append(timed.Facts, f)
		}
	}
	return timed
}

func TestRiseOnARouteWithSeveralTimedRuns(t *testing.T) {
	p := Page{Before: new(timedRoutes(routesPage(t), 1e-3)), Run: timedRoutes(riseOnRoute(t), 2e-3)}
	p.Diff = new(diff.Compare(*p.Before, p.Run, diff.Options{}))
	wantRoutes(t, p, "outbox-resend: 0 2 1 1 1 5 1 0", "store: 1 0 0 2 (+1) 0 3 (+1) 4 0", "filter: 1 0 0 1 0 2 1 0")
	page := string(render(t, WriteHTML, p))
	for _, text := range []string{">route store/100B</a>", "CPU time per message", "Medians before and after"} {
		if !strings.Contains(page, text) {
			t.Errorf("the page lacks %q", text)
		}
	}
}
