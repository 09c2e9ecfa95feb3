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
	ofRun   map[runKey]runRows
	facts   map[siteKey][]Fact    // of runs with more than fewRows
	samples map[sampleKey]float64 // likewise
	lines   map[Place][]string
}

// runRows are the facts and samples of one run.
type runRows struct {
	facts   []Fact
	samples []Sample
}

// fewRows are scanned instead of indexed. A file of thousands of benchmarks has only such runs,
// and an entry for each row would take more memory than the record.
const fewRows = 32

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
		Record: r, parts: make(map[Series]*Record), ofRun: make(map[runKey]runRows, len(r.Runs)),
		facts: make(map[siteKey][]Fact), samples: make(map[sampleKey]float64), lines: make(map[Place][]string, len(r.Lines)),
	}
	part := func(s Series) *Record {
		if x.parts[s] == nil {
			x.parts[s] = r.header()
		}
		return x.parts[s]
	}
	for i, run := range r.Runs {
		p := part(run.Series)
		p.Runs = extend(p.Runs, r.Runs, i)
	}
	for i, f := range r.Facts {
		p, rows := part(f.Series), x.ofRun[runKey{f.Series, f.Run}]
		p.Facts, rows.facts = extend(p.Facts, r.Facts, i), extend(rows.facts, r.Facts, i)
		x.ofRun[runKey{f.Series, f.Run}] = rows
	}
	for i, s := range r.Samples {
		p, rows := part(s.Series), x.ofRun[runKey{s.Series, s.Run}]
		p.Samples, rows.samples = extend(p.Samples, r.Samples, i), extend(rows.samples, r.Samples, i)
		x.ofRun[runKey{s.Series, s.Run}] = rows
	}
	for _, rows := range x.ofRun {
		x.indexLong(rows)
	}
	for _, l := range slices.Backward(r.Lines) {
		x.lines[l.Place] = l.At
	}
	return x
}

// extend appends all[i] to part, without a copy as long as part is a stretch of all.
func extend[T any](part, all []T, i int) []T {
	if n := len(part); n == 0 || &part[n-1] == &all[i-1] {
		return all[i-n : i+1 : i+1]
	}
	return append(part, all[i])
}

// indexLong indexes the rows of a run that are too many to scan.
func (x *Index) indexLong(rows runRows) {
	if len(rows.facts) > fewRows {
		for _, f := range rows.facts {
			key := siteKey{f.Series, f.Run, f.Event, ""}
			x.facts[key] = append(x.facts[key], f)
			if key.site = f.Site; f.Site != "" {
				x.facts[key] = append(x.facts[key], f)
			}
		}
	}
	if len(rows.samples) > fewRows {
		// Backwards, so that the first of duplicates wins, as it does in a scan.
		for _, s := range slices.Backward(rows.samples) {
			x.samples[sampleKey{s.Series, s.Run, s.Metric, s.At}] = s.Value
		}
	}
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
func (x *Index) RunsOf(of Series) []Run {
	part := x.Of(of)
	if slices.ContainsFunc(part.Runs, func(run Run) bool { return run.Unusable != "" }) {
		return part.RunsOf(of)
	}
	return slices.Clip(part.Runs)
}

// Values is [Record.Values].
func (x *Index) Values(of Series, metric string, where Where) []float64 {
	return valuesIn(x, of, metric, where)
}

func (x *Index) value(run Run, metric string, where Where) float64 {
	return valueIn(x, run, metric, where)
}

// Sample is [Record.Sample].
func (x *Index) Sample(run Run, metric string, at float64) float64 {
	if few := x.ofRun[runKey{run.Series, run.Number}].samples; len(few) <= fewRows {
		return (&Record{Samples: few}).Sample(run, metric, at)
	}
	if v, ok := x.samples[sampleKey{run.Series, run.Number, metric, at}]; ok {
		return v
	}
	return math.NaN()
}

// FactsBehind is [Record.FactsBehind].
func (x *Index) FactsBehind(run Run, metric string, where Where) (facts []Fact, known bool) {
	if few := x.ofRun[runKey{run.Series, run.Number}].facts; len(few) <= fewRows {
		return selectFacts(few, run, metric, where)
	}
	key := siteKey{run.Series, run.Number, eventOf(metric).String(), where.Site}
	candidates := x.facts[key]
	if where.Site != "" && where.Site != "-" {
		key.site = "-" // a total makes the count at a site unknown
		candidates = slices.Concat(candidates, x.facts[key])
	}
	return selectFacts(candidates, run, metric, where)
}

// LinesAt is [Record.LinesAt].
func (x *Index) LinesAt(p Place) []string { return x.lines[p] }
