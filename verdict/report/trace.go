package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/internal/text/abridge"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/internal/unit"
)

// maxSitesWithBar is the most call sites that are drawn with a bar. The others go into a table.
const maxSitesWithBar = 20

// tracedSeries is the part of a page that shows one traced benchmark, or the messages of a traced service, with the
// figures of all traces side by side.
type tracedSeries struct {
	Blocks    *chartRow // nil if there are no charts, or if withOpening has moved them
	Headlines []string
	Name      string // text of the link to this part; all parts may have the same Title
	Title     string // heading of the list of call sites
	Totals    []eventTotal
	Sites     []siteRow
	Rest      grid // the call sites that are not in Sites
	Findings  []findingCard
}

// eventTotal is the work of one kind of event, summed over all call sites.
type eventTotal struct {
	Event string
	Bars  []siteBar
	byteChange
}

// siteRow is the row of one call site, with a bar for each trace.
type siteRow struct {
	Event, Codec string
	verdict.Call
	Caller  string
	Library bool
	Bars    []siteBar
	Stacks  []siteStack
	byteChange
}

// siteBar shows the bytes and the number of events in one trace. Width is the bar's length: its bytes as a percentage
// of the bytes of the largest call site.
type siteBar struct {
	Trace, Bytes, Count, Width string
	Earlier                    bool // the trace is not the last one
}

// byteChange is the change in bytes from the first of two traces to the second. Change is its text, such as "new" or
// "+4.00 kB", and Class is the CSS class, "more" or "less".
type byteChange struct{ Change, Class string }

// siteStack is one call stack that leads to a call site.
type siteStack struct {
	Share  string // work done with this stack, such as "4.00 kB in 2 events"
	Frames []verdict.Call
}

// findingCard shows one verdict.Finding, a case of redundant work, with its source lines.
type findingCard struct {
	Title, Cost, State, ID string // State is a remark such as "Accepted" or "Only in after"
	Settled                bool   // the user has accepted the finding, or the second of two traces no longer has it
	Lines                  []sourceLine
}

type sourceLine struct {
	Role string // label of the line: "here", or "first" and "again" for a finding with two lines
	verdict.Call
	Text string
}

// traces returns the traces that the page shows. A lock file is not shown as a trace, because it has no call stacks.
func (p Page) traces() []Trace {
	switch {
	case len(p.Traces) > 0:
		return p.Traces
	case !p.Run.IsTrace() || len(p.Run.Chains) == 0 && len(p.Run.Facts) > 0:
		return nil
	case p.Before != nil && len(p.Before.Chains) > 0:
		return []Trace{{Name: "before", Record: *p.Before}, {Name: "after", Record: p.Run}}
	}
	return []Trace{{Record: p.Run}}
}

func newAllTracedSeries(traces []Trace) (all []tracedSeries) {
	var records []verdict.Record
	var paths []string
	for _, t := range traces {
		records = append(records, t.Record)
	}
	for _, r := range records {
		for _, run := range r.Runs {
			if run.Unusable != "" || slices.Contains(paths, run.Path) {
				continue
			}
			paths = append(paths, run.Path)
			for _, part := range verdict.SplitByPackage(records, run.Path) {
				shown := slices.Clone(traces)
				for i := range shown {
					shown[i].Record = part[i]
				}
				all = append(all, newTracedSeries(shown, run, verdict.CallSites(part, run.Path)))
			}
		}
	}
	return all
}

func newTracedSeries(traces []Trace, run verdict.Run, sites []verdict.CallSite) tracedSeries {
	s := tracedSeries{
		Name: "Call sites of " + run.Label(), Title: "Bytes processed per message, by call site",
		Blocks: newTracedChartRow(traces, run, sites), Findings: newFindingCards(traces, run),
	}
	if run.Unit == verdict.UnitEstimate {
		s.Title = "Bytes processed in total, by call site"
	}
	for _, t := range traces {
		headline := t.Record.Headline(run.Path)
		if len(traces) == 1 {
			s.Headlines = []string{headline}
		} else if headline != "" {
			s.Headlines = append(s.Headlines, "["+t.Name+"] "+headline)
		}
	}
	bars := func(count, bytes []float64, maxBytes float64, event string) (all []siteBar) {
		for i, t := range traces {
			bar := siteBar{Bytes: formatBytes(event, count[i], bytes[i]), Count: formatEvents(count[i]), Width: fmt.Sprintf("%.1f", 100*bytes[i]/max(maxBytes, 1)), Earlier: i < len(traces)-1}
			if !t.isCounted(run.Path, event) {
				bar.Bytes, bar.Count = notAvailable, ""
			}
			if len(traces) > 1 {
				bar.Trace = t.Name
			}
			all = append(all, bar)
		}
		return all
	}
	for _, kind := range event.All() {
		count, bytes := make([]float64, len(traces)), make([]float64, len(traces))
		unsized := make([]bool, len(traces))
		for _, site := range sites {
			for i := range traces {
				if event.Of(site.Event) == kind {
					count[i] += site.Count[i]
					bytes[i] += site.Bytes[i]
					unsized[i] = unsized[i] || rule.IsUnsized(kind, site.Count[i], site.Bytes[i])
				}
			}
		}
		if slices.Max(count) > 0 || kind == event.Copy {
			total := eventTotal{Event: kind.String(), Bars: bars(count, bytes, 0, kind.String())}
			for i := range traces {
				if unsized[i] {
					total.Bars[i].Bytes = notAvailable
				}
			}
			total.byteChange = byteChangeOf(bytes, total.Bars)
			s.Totals = append(s.Totals, total)
		}
	}
	s.Rest = grid{Caption: "Smaller call sites", Head: []string{"function", "line", "event"}}
	for _, t := range traces {
		s.Rest.Head = append(s.Rest.Head, strings.TrimSpace(t.Name+" bytes"), strings.TrimSpace(t.Name+" count"))
	}
	maxBytes := 0.0
	for _, site := range sites {
		processesBytes := event.Of(site.Event).IsTraced() && !event.Of(site.Event).IsCost()
		if processesBytes {
			maxBytes = max(maxBytes, slices.Max(site.Bytes)) // sites are sorted by bytes, so the first one sets the scale
		} else {
			s.Rest.Caption = "Smaller call sites, allocations and system calls"
		}
		row := siteRow{Event: site.Event, Codec: site.Codec, Call: site.Call, Library: site.Library, Bars: bars(site.Count, site.Bytes, maxBytes, site.Event)}
		mayBeLarge := slices.Max(site.Bytes) >= maxBytes/1000 || rule.IsUnsized(event.Of(site.Event), slices.Max(site.Count), slices.Max(site.Bytes))
		if processesBytes && len(s.Sites) < maxSitesWithBar && mayBeLarge {
			if site.Caller.Line != "" {
				row.Caller = site.Caller.String()
			}
			row.Line = verdict.ShortLine(row.Line)
			row.Stacks = stacksOf(traces, site.Chains)
			row.byteChange = byteChangeOf(site.Bytes, row.Bars)
			s.Sites = append(s.Sites, row)
			continue
		}
		cells := []string{site.Function, verdict.ShortLine(site.Line), strings.TrimSpace(site.Event + " " + site.Codec)}
		for _, bar := range row.Bars {
			cells = append(cells, bar.Bytes, bar.Count)
		}
		s.Rest.Rows = append(s.Rest.Rows, cells)
	}
	s.Sites = abridge.Last(s.Sites, func(row siteRow) bool { return row.Change == "" })
	return s
}

// formatBytes formats the bytes of count events of one kind. It returns n/a if their size is unknown.
func formatBytes(kind string, count, bytes float64) string {
	if rule.IsUnsized(event.Of(kind), count, bytes) {
		return notAvailable
	}
	return verdict.FormatValue("bytes", bytes)
}

func formatEvents(count float64) string {
	if text := formatCount(unit.RoundEvents(count)); text != "1" {
		return text + " events"
	}
	return "1 event"
}

// byteChangeOf describes the change in bytes between two traces. It returns the zero value for a change of at most
// 10 %. This threshold is only for display, and decides no verdict.
func byteChangeOf(bytes []float64, bars []siteBar) byteChange {
	switch {
	case len(bytes) != 2 || bars[0].Bytes == notAvailable || bars[1].Bytes == notAvailable || math.Abs(bytes[1]-bytes[0]) <= max(bytes[0], bytes[1])/10:
		return byteChange{}
	case bytes[0] == 0:
		return byteChange{"new", "more"}
	case bytes[1] == 0:
		return byteChange{"gone", "less"}
	case bytes[1] > bytes[0]:
		return byteChange{"+" + verdict.FormatValue("bytes", bytes[1]-bytes[0]), "more"}
	}
	return byteChange{"−" + verdict.FormatValue("bytes", bytes[0]-bytes[1]), "less"}
}

// stacksOf returns the three call stacks with the most bytes in each trace, starting with the last trace. A stack that
// is among those three in several traces is returned only with the figures of the last of those traces.
func stacksOf(traces []Trace, byTrace [][]verdict.Chain) (stacks []siteStack) {
	shown := make(map[string]bool) // keyed by function names, because line numbers change between traces
	for i, chains := range slices.Backward(byTrace) {
		chains = slices.SortedStableFunc(slices.Values(chains), func(a, b verdict.Chain) int { return cmp.Compare(b.Bytes, a.Bytes) })
		for _, c := range chains[:min(3, len(chains))] {
			stack := siteStack{Share: formatBytes(c.Event, c.Count, c.Bytes) + " in " + formatEvents(c.Count)}
			key := ""
			for _, frame := range c.Frames {
				function, line, _ := strings.Cut(frame, " ")
				stack.Frames = append(stack.Frames, verdict.Call{Function: function, Line: verdict.ShortLine(line)})
				key += " " + function
			}
			if len(traces) > 1 {
				stack.Share += ", in " + traces[i].Name
			}
			if !shown[key] || i == len(traces)-1 {
				shown[key] = true
				stacks = append(stacks, stack)
			}
		}
	}
	return stacks
}

// newFindingCards returns a card for each finding of the last trace, then for those that only earlier traces have.
// Cards that are Settled are moved to the end.
func newFindingCards(traces []Trace, run verdict.Run) (cards []findingCard) {
	findingsOf := func(t Trace) []verdict.Finding {
		return slices.DeleteFunc(slices.Clone(t.Record.Findings), func(f verdict.Finding) bool { return f.Path != run.Path || f.Run != run.Number })
	}
	has := func(t Trace, id string) bool {
		return slices.ContainsFunc(findingsOf(t), func(f verdict.Finding) bool { return f.ID == id })
	}
	for i, t := range slices.Backward(traces) {
		for _, f := range findingsOf(t) {
			if slices.ContainsFunc(traces[i+1:], func(later Trace) bool { return has(later, f.ID) }) {
				continue
			}
			card := findingCard{Title: f.Reason(), ID: f.ID, Settled: f.Accepted, Lines: []sourceLine{{"here", f.At, t.Source[f.At.Line]}}}
			if f.Other.Line != "" && f.Other != f.At {
				card.Lines = []sourceLine{{"first", f.Other, t.Source[f.Other.Line]}, {"again", f.At, t.Source[f.At.Line]}}
			}
			card.Cost = verdict.FormatValue("bytes", f.Bytes) + " and " + verdict.FormatValue(verdict.CPUTime, f.Seconds)
			if run.Unit != verdict.UnitEstimate {
				card.Cost += " per message"
			}
			card.Cost = strings.TrimSuffix(card.Cost+", "+f.Often(), ", ")
			switch {
			case f.Accepted:
				card.State = strings.TrimSuffix("Accepted: "+f.Why, ": ")
			case len(traces) > 1 && !slices.ContainsFunc(slices.Concat(traces[:i], traces[i+1:]), func(other Trace) bool { return has(other, f.ID) }):
				card.State = "Only in " + t.Name
				card.Settled = len(traces) == 2 && i == 0
			}
			cards = append(cards, card)
		}
	}
	slices.SortStableFunc(cards, func(a, b findingCard) int { return map[bool]int{true: 1}[a.Settled] - map[bool]int{true: 1}[b.Settled] })
	return cards
}
