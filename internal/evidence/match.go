package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// Comparison is a record matched with its baseline.
type Comparison struct {
	Before, After *verdict.Index // with invalid runs marked and paths aligned
	Pairs         []Pair
	Gaps          []Gap

	counted map[string]bool // events that any run after the change counts
}

// Pair is a series with valid runs on both sides.
type Pair struct {
	verdict.Series
	Before, After []verdict.Run
	Formats       [2]Format // before and after
	Events        []string  // counted in every run
	GoneNodes     []string  // in every run before, and missing in a run after
	Totals        bool      // the sides differ in Detail or only one has sites, so only totals can be compared
	Foreign       bool      // one side has no path: it is from another implementation
}

// Gap is something of the baseline that cannot be compared as it stands.
type Gap struct {
	verdict.Series
	Exit int    // verdict.ExitOK if it only needs mentioning
	What string // a clause that the names of series can follow
	Rows bool   // the series, a run or a node is missing, which affects every metric
}

// Match checks both records, pairs their series and finds the gaps.
func Match(before, after verdict.Record) Comparison {
	before, after, formatOne := AlignFormats(before, after)
	before, ambiguous := alignPackages(Check(before), after)
	before, foreign := alignPaths(before, after)
	before, after, formatTwo := alignCodecs(before, Check(after))
	was, is := before.Index(), after.Index()
	expected := make(map[verdict.Series][]string) // events that happened in the baseline
	for _, f := range before.Facts {
		if f.Count > 0 && !slices.Contains(expected[f.Series], f.Event) {
			expected[f.Series] = append(expected[f.Series], f.Event)
		}
	}
	checked := mark(after, func(run verdict.Run) string {
		counted := func(event string) bool { return slices.Contains(run.Counted, event) }
		if Silent(is, run) && slices.ContainsFunc(expected[run.Series], counted) {
			return LostCounters
		}
		return ""
	})
	c := Comparison{Before: was, After: checked.Index(), counted: make(map[string]bool)}
	for _, run := range after.Runs {
		for _, event := range run.Counted {
			c.counted[event] = true
		}
	}

	if formatOne {
		c.gap(verdict.Series{}, verdict.ExitOK, FormatOneHint)
	}
	if formatTwo {
		c.gap(verdict.Series{}, verdict.ExitOK, FormatTwoHint)
	}
	traced, required := after.IsTrace(), setOf(before.SeriesFor(&after))
	for _, s := range before.Series() {
		p := Pair{Series: s, Before: c.Before.RunsOf(s), After: c.After.RunsOf(s), Foreign: foreign[s]}
		switch {
		case len(p.Before) > 0 && len(p.After) > 0:
			c.add(p)
		case c.After.Has(s): // an invalid run fails by itself
		case ambiguous[s]:
			c.missingRows(s, Ambiguous)
		case traced && !after.HasUnits() && s.Path != verdict.Messages:
			c.gap(s, verdict.ExitOK, "the program hardly worked on other buffers after the change")
		case !required[s] && len(was.Of(s).Samples) == 0 && was.Of(s).Runs[0].Messages == 0: // in a lock
			c.leftOut(s)
		default:
			c.missingRows(s, "no longer measured")
		}
	}
	if !traced {
		c.checkRepetitions()
	}
	return c
}

func (c *Comparison) gap(s verdict.Series, exit int, what string) {
	c.Gaps = append(c.Gaps, Gap{Series: s, Exit: exit, What: what})
}

// leftOut mentions a series of a lock that runs have only on request. Those on Waku's network and
// in a line are too many to list.
func (c *Comparison) leftOut(s verdict.Series) {
	if !s.IsWaku() && !s.IsLine() {
		c.gap(s, verdict.ExitOK, "not compared, because the run has no light clients")
		return
	}
	const what = "not compared, because the run lacks them: the counts of bench mesh or of --network waku"
	if !slices.ContainsFunc(c.Gaps, func(g Gap) bool { return g.What == what }) {
		c.gap(verdict.Series{}, verdict.ExitOK, what)
	}
}

func (c *Comparison) missingRows(s verdict.Series, what string) {
	c.Gaps = append(c.Gaps, Gap{Series: s, Exit: verdict.ExitFailed, What: what, Rows: true})
}

// add completes a pair and records what its second side lacks.
func (c *Comparison) add(p Pair) {
	p.Formats = [2]Format{FormatOf(c.Before, p.Before[0]), FormatOf(c.After, p.After[0])}
	counting := len(c.Before.Of(p.Series).Facts) > 0 && len(c.After.Of(p.Series).Facts) > 0
	p.Totals = DetailOf(p.Before[0]) != DetailOf(p.After[0]) || counting && hasSites(c.Before, p.Series) != hasSites(c.After, p.Series)
	if p.Foreign {
		c.gap(p.Series, verdict.ExitOK, PathsAligned)
	}
	if !p.Totals {
		_, p.GoneNodes = split(inAll(p.Before, nodeNames), inAll(p.After, nodeNames))
	}
	for _, node := range p.GoneNodes {
		c.missingRows(p.Series, "node "+node+" no longer takes part")
	}
	p.Events = c.checkEvents(p)
	if p.Before[0].Unit != "" && p.After[0].Unit != "" {
		c.checkTraceSettings(p)
	} else {
		c.checkMetrics(p)
	}
	if p.Formats[0] == CSV && DetailOf(p.Before[0]) == ByRole && len(c.Before.Of(p.Series).Samples) == 0 {
		c.gap(p.Series, verdict.ExitUnusable, "the baseline lacks the rows of role all, from which bytes and times are read")
	}
	verified := func(run verdict.Run) bool { return run.SharedRead > 0 }
	if !p.Totals && p.Formats[1] == Full && slices.ContainsFunc(p.Before, verified) && !slices.ContainsFunc(p.After, verified) {
		c.gap(p.Series, verdict.ExitFailed, "it is no longer checked that consumers leave shared messages unaltered")
	}
	c.Pairs = append(c.Pairs, p)
}

// checkEvents returns the events that both sides count, and records the others.
func (c *Comparison) checkEvents(p Pair) []string {
	counted := func(run verdict.Run) []string { return run.Counted }
	was, is := inAll(p.Before, counted), inAll(p.After, counted)
	both, lost := split(was, is)
	if costs := slices.DeleteFunc(slices.Clone(lost), func(event string) bool { return !IsCost(event) }); len(costs) > 0 {
		c.gap(p.Series, verdict.ExitOK, naming("not checked, because only the baseline has such a count", costs))
		lost = slices.DeleteFunc(lost, IsCost)
	}
	switch {
	case len(was) == 0 && len(is) > 0:
		c.gap(p.Series, verdict.ExitUnusable, "nothing was counted before the change, build with -tags=msgpathcounters")
	case len(was) > 0 && len(is) == 0:
		c.gap(p.Series, verdict.ExitUnusable, "nothing was counted after the change, build with -tags=msgpathcounters")
	case len(lost) == 0:
	case len(both) == 0 || !p.mayLack(lost) || slices.ContainsFunc(lost, func(event string) bool { return c.counted[event] }):
		c.gap(p.Series, verdict.ExitUnusable, naming("not counted after the change", lost))
		if p.Formats[0] == Lock && DetailOf(p.Before[0]) != ByNode && slices.Equal(was, verdict.CounterEvents) {
			c.gap(p.Series, verdict.ExitOK, "a lock from an older msgpath expects all five events, so regenerate it if these were never reported")
		}
	default:
		c.gap(p.Series, verdict.ExitOK, naming("not compared, because a CSV has no such column", lost))
	}
	if _, added := split(is, was); len(was) > 0 && len(added) > 0 {
		c.gap(p.Series, verdict.ExitOK, naming("not checked, because the baseline has no such count", added))
	}
	return both
}

// mayLack reports whether the second side can be complete without some events of the first. A
// table of another implementation has the columns that it has. So has a CSV of an earlier release,
// which always had decodes and hashes.
func (p Pair) mayLack(events []string) bool {
	if p.Formats[1] == CSV && (slices.Contains(events, "decode") || slices.Contains(events, "hash")) {
		return false
	}
	return p.Foreign && p.Formats[1].isTable() || p.Formats[1] == CSV && p.Formats[0] != CSV
}

// checkTraceSettings records settings with which the second trace sees other events than the first.
func (c *Comparison) checkTraceSettings(p Pair) {
	was, is := c.Before.Settings, c.After.Settings
	for _, change := range TraceChanges(was, is) {
		c.gap(p.Series, verdict.ExitUnusable, change)
	}
	if p.After[0].Unit == verdict.UnitCall && was["per"] != "" && was["per"] != is["per"] {
		c.gap(p.Series, verdict.ExitOK, fmt.Sprintf("a message was a call of %s and is one of %s, which must run as often", was["per"], is["per"]))
	}
}

// checkMetrics records the metrics other than counts that vanished.
func (c *Comparison) checkMetrics(p Pair) {
	required := []string{verdict.Effects}
	// The lock of a trace has no bytes, nor has an older one of a CSV or of go test output.
	hasBytes := p.Formats[1] != Lock || DetailOf(p.After[0]) == ByNode && !p.After[0].Traced || p.Formats[0] == Lock && !p.Totals
	for _, event := range verdict.Events {
		count, bytes := MetricsOf(event)
		if hasBytes && !c.vanished(p, count) { // a lost count has been reported
			required = append(required, bytes)
		}
	}
	// Which samples exist depends on the format, and on flags such as --rate and --archive.
	differs := func(setting string) bool { return c.Before.Settings[setting] != c.After.Settings[setting] }
	if p.Formats[0] == p.Formats[1] && !p.After[0].Traced && !differs("rate") && !differs("workload") {
		required = append(required, Sampled(c.Before, p.Series)...)
	}
	if lost := slices.DeleteFunc(required, func(metric string) bool { return !c.vanished(p, metric) }); len(lost) > 0 {
		c.gap(p.Series, verdict.ExitFailed, naming("no longer reported", lost))
	}
}

// vanished reports whether a metric of the baseline is gone, or was in every run and no longer is.
func (c *Comparison) vanished(p Pair, metric string) bool {
	was := c.Before.Values(p.Series, metric, verdict.Where{})
	if len(was) == 0 || verdict.IsExact(metric) && strings.Contains(metric, "bytes") && slices.Max(was) == 0 {
		return false // 0 bytes follow from 0 events, whether or not bytes are reported
	}
	is := c.After.Values(p.Series, metric, verdict.Where{})
	return len(is) == 0 || len(was) == len(p.Before) && len(is) < len(p.After)
}

// checkRepetitions records runs that vanished. Fewer runs of everything are a shorter session,
// except in a CSV, whose rows have names. Fewer runs of only some series are lost rows.
func (c *Comparison) checkRepetitions() {
	most, kept := 0, false
	for _, p := range c.Pairs {
		most, kept = max(most, len(p.After)), kept || len(p.After) >= len(p.Before)
	}
	for _, p := range c.Pairs {
		was, is := len(p.Before), len(c.After.Of(p.Series).Runs)
		if is >= was || p.Formats[1] == Lock {
			continue
		}
		what := fmt.Sprintf("only %d of the baseline's %d runs", is, was)
		if !p.Foreign && (kept && is < most || p.Formats[0] == p.Formats[1] && p.Formats[0].isTable()) {
			c.missingRows(p.Series, what)
		} else {
			c.gap(p.Series, verdict.ExitOK, what)
		}
	}
}

func naming(clause string, names []string) string {
	return clause + " (" + strings.Join(names, ", ") + ")"
}

func nodeNames(run verdict.Run) (names []string) {
	for _, n := range run.Nodes {
		names = append(names, n.Name)
	}
	return names
}

// inAll returns the names that every run has.
func inAll(runs []verdict.Run, names func(verdict.Run) []string) []string {
	all := names(runs[0])
	for _, run := range runs[1:] {
		all, _ = split(all, names(run))
	}
	return all
}

// split divides names into those that are among others and the rest.
func split(names, others []string) (among, rest []string) {
	known := setOf(others)
	for _, name := range names {
		if known[name] {
			among = append(among, name)
		} else {
			rest = append(rest, name)
		}
	}
	return among, rest
}
