package verdict

import (
	"math"
	"slices"
)

// Index has the lookup methods of a [Record], but does not scan the whole record on each call, so that a loop over all
// series or sites takes linear time. The record must not change while its index is in use, and the slices that an Index
// returns must not be modified.
type Index struct {
	*Record
	bySeries map[Series]*Record
	byRun    map[runKey]runRows
	facts    map[siteKey][]Fact    // only for runs with more than maxScannedRows facts
	samples  map[sampleKey]float64 // only for runs with more than maxScannedRows samples
	lines    map[Place][]string
}

// runRows are the facts and samples of one run.
type runRows struct {
	facts   []Fact
	samples []Sample
}

// maxScannedRows is the largest number of facts, or of samples, in one run for which a lookup scans them instead of
// using a map. In a file of thousands of benchmarks every run has this few rows, and a map entry for each row would
// take more memory than the record.
const maxScannedRows = 32

// siteKey selects the facts of an event in a run: those at one site, or those at all sites if site is "".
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

// lookup has the methods that valuesIn and valueIn need to compute a metric. Record and Index both implement it.
type lookup interface {
	RunsOf(of Series) []Run
	Sample(run Run, metric string, at float64) float64
	FactsBehind(run Run, metric string, where Where) ([]Fact, bool)
}

// Index builds an index of r in linear time.
func (r *Record) Index() *Index {
	x := &Index{
		Record: r, bySeries: make(map[Series]*Record), byRun: make(map[runKey]runRows, len(r.Runs)),
		facts: make(map[siteKey][]Fact), samples: make(map[sampleKey]float64), lines: make(map[Place][]string, len(r.Lines)),
	}
	recordOf := func(s Series) *Record {
		if x.bySeries[s] == nil {
			x.bySeries[s] = r.withoutRows()
		}
		return x.bySeries[s]
	}
	for i, run := range r.Runs {
		p := recordOf(run.Series)
		p.Runs = appendSharing(p.Runs, r.Runs, i)
	}
	for i, f := range r.Facts {
		p := recordOf(f.Series)
		rows := x.byRun[runKey{f.Series, f.Run}]
		p.Facts = appendSharing(p.Facts, r.Facts, i)
		rows.facts = appendSharing(rows.facts, r.Facts, i)
		x.byRun[runKey{f.Series, f.Run}] = rows
	}
	for i, s := range r.Samples {
		p := recordOf(s.Series)
		rows := x.byRun[runKey{s.Series, s.Run}]
		p.Samples = appendSharing(p.Samples, r.Samples, i)
		rows.samples = appendSharing(rows.samples, r.Samples, i)
		x.byRun[runKey{s.Series, s.Run}] = rows
	}
	for _, rows := range x.byRun {
		x.indexRowsIfMany(rows)
	}
	for _, l := range slices.Backward(r.Lines) {
		x.lines[l.Place] = l.At
	}
	return x
}

// appendSharing appends all[i] to part. As long as the elements of part are contiguous in all, the result is a
// subslice of all, and nothing is copied.
func appendSharing[T any](part, all []T, i int) []T {
	if n := len(part); n == 0 || &part[n-1] == &all[i-1] {
		return all[i-n : i+1 : i+1]
	}
	return append(part, all[i])
}

// indexRowsIfMany adds the facts of a run to x.facts if there are more than maxScannedRows, and likewise its samples
// to x.samples.
func (x *Index) indexRowsIfMany(rows runRows) {
	if len(rows.facts) > maxScannedRows {
		for _, f := range rows.facts {
			key := siteKey{f.Series, f.Run, f.Event, ""}
			x.facts[key] = append(x.facts[key], f)
			key.site = f.Site
			if f.Site != "" {
				x.facts[key] = append(x.facts[key], f)
			}
		}
	}
	if len(rows.samples) > maxScannedRows {
		// Go backwards, so that the first of several samples with the same key wins, as it does in Record.Sample.
		for _, s := range slices.Backward(rows.samples) {
			x.samples[sampleKey{s.Series, s.Run, s.Metric, s.At}] = s.Value
		}
	}
}

// withoutRows returns a shallow copy of r without the lists that hold data by series, such as Runs and Facts.
func (r *Record) withoutRows() *Record {
	out := *r
	out.Runs = nil
	out.Facts = nil
	out.Samples = nil
	out.Lines = nil
	out.Findings = nil
	out.Chains = nil
	out.Startup = nil
	return &out
}

// Has reports whether a series has a run, valid or not.
func (x *Index) Has(s Series) bool { return x.bySeries[s] != nil && len(x.bySeries[s].Runs) > 0 }

// Of returns the runs, facts and samples of one series, with the settings of the whole record.
func (x *Index) Of(s Series) *Record {
	if p := x.bySeries[s]; p != nil {
		return p
	}
	return x.withoutRows()
}

// RunsOf is [Record.RunsOf].
func (x *Index) RunsOf(of Series) []Run {
	part := x.Of(of)
	if part.FirstInvalidRun() != nil {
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
	if samples := x.byRun[runKey{run.Series, run.Number}].samples; len(samples) <= maxScannedRows {
		return (&Record{Samples: samples}).Sample(run, metric, at)
	}
	if v, ok := x.samples[sampleKey{run.Series, run.Number, metric, at}]; ok {
		return v
	}
	return math.NaN()
}

// FactsBehind is [Record.FactsBehind].
func (x *Index) FactsBehind(run Run, metric string, where Where) (facts []Fact, known bool) {
	if runFacts := x.byRun[runKey{run.Series, run.Number}].facts; len(runFacts) <= maxScannedRows {
		return selectFacts(runFacts, run, metric, where)
	}
	key := siteKey{run.Series, run.Number, eventOf(metric).String(), where.Site}
	candidates := x.facts[key]
	if where.Site != "" && where.Site != "-" {
		// Include the facts with the site "-", which are totals over all sites. If there is one, selectFacts reports
		// that the count at a single site is unknown.
		key.site = "-"
		candidates = slices.Concat(candidates, x.facts[key])
	}
	return selectFacts(candidates, run, metric, where)
}

// LinesAt is [Record.LinesAt].
func (x *Index) LinesAt(p Place) []string { return x.lines[p] }
