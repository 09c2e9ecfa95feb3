package verdict

import (
	"math"
	"slices"
)

// Index answers the lookups of a [Record] without scanning it, so that a loop over all series
// or sites takes linear time. The record must not change while its index is in use, and the
// slices that an Index returns must not be modified.
type Index struct {
	*Record
	parts   map[Series]*Record
	facts   map[siteKey][]Fact
	samples map[sampleKey]float64
	lines   map[Place][]string
}

// siteKey selects the facts of an event in a run: at one site, or at all if site is "".
type siteKey struct {
	Series
	run         int
	event, site string
}

type sampleKey struct {
	Series
	run    int
	metric string
	at     float64
}

// lookup is what metrics are computed from: a Record, which scans, or an Index.
type lookup interface {
	RunsOf(of Series) []Run
	Sample(run Run, metric string, at float64) float64
	FactsBehind(run Run, metric string, where Where) ([]Fact, bool)
}

// Index builds an index of r in linear time.
func (r *Record) Index() *Index {
	x := &Index{
		Record: r, parts: make(map[Series]*Record), facts: make(map[siteKey][]Fact, len(r.Facts)),
		samples: make(map[sampleKey]float64, len(r.Samples)), lines: make(map[Place][]string, len(r.Lines)),
	}
	part := func(s Series) *Record {
		if x.parts[s] == nil {
			x.parts[s] = r.header()
		}
		return x.parts[s]
	}
	for _, run := range r.Runs {
		p := part(run.Series)
		p.Runs = append(p.Runs, run)
	}
	for _, f := range r.Facts {
		p := part(f.Series)
		p.Facts = append(p.Facts, f)
		key := siteKey{f.Series, f.Run, f.Event, ""}
		x.facts[key] = append(x.facts[key], f)
		if key.site = f.Site; f.Site != "" {
			x.facts[key] = append(x.facts[key], f)
		}
	}
	for _, s := range r.Samples {
		p := part(s.Series)
		p.Samples = append(p.Samples, s)
	}
	// Backwards, so that the first of duplicates wins, as it does in a scan.
	for _, s := range slices.Backward(r.Samples) {
		x.samples[sampleKey{s.Series, s.Run, s.Metric, s.At}] = s.Value
	}
	for _, l := range slices.Backward(r.Lines) {
		x.lines[l.Place] = l.At
	}
	return x
}

// header returns r without anything that belongs to a series.
func (r *Record) header() *Record {
	h := *r
	h.Runs, h.Facts, h.Samples, h.Lines, h.Findings, h.Chains, h.Startup = nil, nil, nil, nil, nil, nil, nil
	return &h
}

// Has reports whether a series has a run, valid or not.
func (x *Index) Has(s Series) bool { return x.parts[s] != nil && len(x.parts[s].Runs) > 0 }

// Of returns the runs, facts and samples of one series, with the settings of the whole record.
func (x *Index) Of(s Series) *Record {
	if p := x.parts[s]; p != nil {
		return p
	}
	return x.header()
}

// RunsOf is [Record.RunsOf].
func (x *Index) RunsOf(of Series) []Run { return x.Of(of).RunsOf(of) }

// Values is [Record.Values].
func (x *Index) Values(of Series, metric string, where Where) []float64 {
	return valuesIn(x, of, metric, where)
}

func (x *Index) value(run Run, metric string, where Where) float64 {
	return valueIn(x, run, metric, where)
}

// Sample is [Record.Sample].
func (x *Index) Sample(run Run, metric string, at float64) float64 {
	if v, ok := x.samples[sampleKey{run.Series, run.Number, metric, at}]; ok {
		return v
	}
	return math.NaN()
}

// FactsBehind is [Record.FactsBehind].
func (x *Index) FactsBehind(run Run, metric string, where Where) (facts []Fact, known bool) {
	key := siteKey{run.Series, run.Number, eventMetrics[metric].event, where.Site}
	candidates := x.facts[key]
	if where.Site != "" && where.Site != "-" {
		key.site = "-" // a total makes the count at a site unknown
		candidates = slices.Concat(candidates, x.facts[key])
	}
	return selectFacts(candidates, run, metric, where)
}

// LinesAt is [Record.LinesAt].
func (x *Index) LinesAt(p Place) []string { return x.lines[p] }
