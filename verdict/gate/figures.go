package gate

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// maxSuggestions bounds the searches for similar names, each of which reads all names.
const maxSuggestions = 20

// subject is a checked run and its base, indexed for the names that limits select by.
type subject struct {
	run, base   *verdict.Index // base may be nil
	series      catalog
	sites       []string                    // declared, or seen in any series; sorted
	sitesOf     map[verdict.Series][]string // cache of sitesIn
	incomplete  catalog                     // series of the base that lost rows
	lost        map[verdict.Series]string   // what each of them lost
	aligned     map[verdict.Series]bool     // has a path on only one side
	counting    map[verdict.Series]bool     // has a run that is not evidence.Silent
	notes       []string
	suggestions map[string]string // by cause
}

func newSubject(run verdict.Record, base *verdict.Record) *subject {
	notes := evidence.Caveats(run)
	if base != nil {
		before, after, aligned := evidence.AlignFormats(*base, run)
		if base, run = &before, after; aligned {
			notes = append(notes, evidence.FormatOneHint)
		}
	}
	s := &subject{
		notes: notes, sites: siteNames(&run),
		sitesOf: make(map[verdict.Series][]string), lost: make(map[verdict.Series]string), suggestions: make(map[string]string),
	}
	if base == nil {
		run = evidence.Check(run)
		s.run = run.Index()
	} else {
		s.setComparison(evidence.Match(*base, run))
	}
	s.series = newCatalog(run.Series(), s.run)
	s.counting = make(map[verdict.Series]bool)
	for _, r := range run.Runs {
		s.counting[r.Series] = s.counting[r.Series] || !evidence.Silent(s.run, r)
	}
	return s
}

func (s *subject) setComparison(c evidence.Comparison) {
	s.base, s.run = c.Before, c.After
	var incomplete []verdict.Series
	for _, gap := range c.Gaps {
		if !gap.LacksRows() || s.lost[gap.Series] != "" {
			continue
		}
		incomplete, s.lost[gap.Series] = append(incomplete, gap.Series), gap.What+": "+gap.Name()
		if !s.run.Has(gap.Series) {
			s.lost[gap.Series] = "the base has " + gap.Name() + ", and the run has not"
		}
	}
	s.incomplete = newCatalog(incomplete, s.base)
	s.aligned = make(map[verdict.Series]bool)
	for _, p := range c.Pairs {
		if p.Foreign {
			s.aligned[p.Series] = true
			s.note(evidence.PathsAligned)
		}
	}
}

// newFormatOneSubject is newSubject for a budget that was written for a trace of format 1.
func newFormatOneSubject(run verdict.Record, base *verdict.Record) *subject {
	if base == nil {
		return newSubject(evidence.AsFormatOne(run, verdict.Record{}), nil)
	}
	return newSubject(evidence.AsFormatOne(run, *base), base)
}

func (s *subject) note(text string) {
	if !slices.Contains(s.notes, text) {
		s.notes = append(s.notes, text)
	}
}

func siteNames(r *verdict.Record) []string {
	sites := slices.Clone(r.Sites)
	for _, f := range r.Facts {
		sites = append(sites, f.Site)
	}
	return sortedSet(sites)
}

// sitesIn returns the sites of a series that a limit selects.
func (s *subject) sitesIn(series verdict.Series, l Limit) []string {
	if len(l.Site) > 0 && s.sitesOf[series] == nil {
		s.sitesOf[series] = siteNames(s.run.Of(series))
	}
	return l.Site.among(s.sitesOf[series])
}

// catalog finds series by patterns.
type catalog struct {
	all       []verdict.Series
	scenarios []string         // sorted
	positions map[string][]int // in all, by scenario
	qualified map[string]bool  // full names of series that the record knows by their short ones
	packages  map[string]bool
	foreign   map[verdict.Series]bool // see evidence.StandsForBaseline
}

// newCatalog lists some series of a record. Each is also found by its short and its full name.
func newCatalog(all []verdict.Series, of *verdict.Index) catalog {
	c := catalog{
		all:       all,
		positions: make(map[string][]int),
		qualified: make(map[string]bool),
		packages:  make(map[string]bool),
		foreign:   make(map[verdict.Series]bool),
	}
	for i, s := range all {
		c.foreign[s] = evidence.StandsForBaseline(of, s)
		run := of.Of(s).Runs[0]
		short, full := run.Names()
		c.packages[run.Package] = true
		c.qualified[full.Scenario] = full != short && full != s
		for _, name := range sortedSet([]string{s.Scenario, short.Scenario, full.Scenario}) {
			c.positions[name] = append(c.positions[name], i)
		}
	}
	c.scenarios = slices.Sorted(maps.Keys(c.positions))
	return c
}

// find returns the series that a limit selects, in their order, and each combination of its
// scenarios and paths that selects none.
func (c catalog) find(l Limit) (found, unmatched []verdict.Series) {
	var positions []int
	for _, scenario := range l.Scenario.or("*") {
		for _, path := range l.Path.or("*") {
			before := len(positions)
			for _, name := range matching(scenario, c.scenarios) {
				// With one package, *code* is not about package codec.
				if c.qualified[name] && len(c.packages) == 1 && (strings.HasPrefix(scenario, "*") || !strings.ContainsAny(scenario, "./")) {
					continue
				}
				for _, i := range c.positions[name] {
					if matches(path, c.all[i].Path) || path == evidence.BaselinePath && c.foreign[c.all[i]] {
						positions = append(positions, i)
					}
				}
			}
			if len(positions) == before {
				unmatched = append(unmatched, verdict.Series{Scenario: scenario, Path: path})
			}
		}
	}
	slices.Sort(positions)
	for _, i := range slices.Compact(positions) {
		found = append(found, c.all[i])
	}
	return found, unmatched
}

// figures returns every figure that a limit bounds, not judged yet, and a result with a Cause
// for each of its names that matches nothing.
func (s *subject) figures(b Budget, l Limit) (all []Result) {
	found, unmatched := s.series.find(l)
	for _, series := range found {
		if s.standsIn(series, l) {
			s.note(evidence.PathsAligned)
		}
		var nodes []string
		for _, run := range s.run.RunsOf(series) {
			for _, n := range run.Nodes {
				nodes = append(nodes, n.Name)
			}
		}
		nodes, sites := l.Node.among(sortedSet(nodes)), s.sitesIn(series, l)
		for _, written := range l.Metric {
			metric, factor := s.metricOf(series, written)
			for _, node := range nodes {
				for _, site := range sites {
					r := b.result(l)
					r.Series, r.Node, r.Site, r.Metric = series, node, site, metric
					r.written, r.factor = written, factor
					all = append(all, r)
				}
			}
		}
	}
	for _, want := range unmatched {
		r := b.result(l)
		name := strings.Join(slices.DeleteFunc([]string{want.Scenario, want.Path}, func(part string) bool { return part == "*" || part == "" }), " ")
		s.absent(&r, l, Unexamined, "the run has no "+cmp.Or(name, "runs"), func() []string {
			var names []string
			for _, have := range s.series.all {
				switch {
				case want.Path == "*":
					names = append(names, have.Scenario)
				case want.Scenario == "*":
					names = append(names, have.Path)
				default:
					names = append(names, have.Name())
				}
			}
			return nearest(name, names)
		})
		all = append(all, r)
	}
	return all
}

// standsIn reports whether a limit on the baseline path is applied to the rows of another implementation.
func (s *subject) standsIn(series verdict.Series, l Limit) bool {
	return s.series.foreign[series] && slices.Contains(l.Path, evidence.BaselinePath)
}

// metricOf returns the metric that a budget names, possibly as go test prints it, and the factor
// that converts its numbers.
func (s *subject) metricOf(series verdict.Series, written string) (string, float64) {
	runs := s.run.RunsOf(series)
	if len(runs) == 0 || len(s.run.Values(series, written, verdict.Where{})) > 0 {
		return written, 1
	}
	return runs[0].MetricOf(written)
}

// higherIsBetter returns the direction of a limit on a change.
func (s *subject) higherIsBetter(l Limit, metric string) bool {
	switch {
	case l.Better != "":
		return l.Better == "higher"
	case s.run.Better[metric] == "": // a Unit line of the base is as good
		return s.base.HigherIsBetter(metric)
	}
	return s.run.HigherIsBetter(metric)
}

// checkNames sets the Cause of a figure whose site, node or metric the run does not have.
func (s *subject) checkNames(r *Result, l Limit) {
	runs := s.run.RunsOf(r.Series)
	if len(runs) == 0 || verdict.IsExact(r.Metric) && len(runs[0].Counted) == 0 {
		return // no fault of the names
	}
	nodes := []string{"", verdict.RoleAll}
	for _, run := range runs {
		for _, n := range run.Nodes {
			nodes = append(nodes, n.Name, n.Role)
		}
	}
	lacks := func(metric string) bool {
		return len(s.run.Values(r.Series, metric, verdict.Where{Node: r.Node, Site: r.Site})) == 0
	}
	switch {
	case r.Site != "" && r.Site != "*" && len(matching(r.Site, s.sites)) == 0:
		cause := "the run has no site " + r.Site
		if slices.Equal(s.sites, []string{"-"}) {
			cause += ": its format has only totals"
		}
		s.absent(r, l, NotKnown, cause, func() []string { return nearest(r.Site, s.sites) })
	case !slices.Contains(nodes, r.Node) && s.standsIn(r.Series, l): // that implementation reports only totals
		s.absent(r, l, Unexamined, r.Name()+" has no node "+r.Node, func() []string { return nil })
	case !slices.Contains(nodes, r.Node):
		s.absent(r, l, NotKnown, r.Name()+" has no node "+r.Node, func() []string { return nearest(r.Node, nodes) })
	case lacks(r.Metric):
		s.absent(r, l, NotKnown, r.Figure()+" was not measured", func() []string {
			derived := []string{verdict.Rate, verdict.Unexplained, verdict.Effects}
			return nearest(r.Metric, slices.DeleteFunc(slices.Concat(verdict.ExactMetrics(), derived, evidence.Sampled(s.run, r.Series)), lacks))
		})
	}
}

// absent records that a name of a limit matches nothing, and suggests similar ones.
func (s *subject) absent(r *Result, l Limit, status Status, cause string, similar func() []string) {
	r.Status, r.Cause = status, cause
	if l.Optional {
		r.Status = Skipped
		return
	}
	if _, known := s.suggestions[cause]; !known && len(s.suggestions) < maxSuggestions {
		s.suggestions[cause] = strings.Join(similar(), ", ")
	}
	r.Nearest = s.suggestions[cause]
}
