package gate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// Traced records the work per message, that is the count and bytes of one kind of event, in an earlier trace.
// A limit with a Traced fails if that work has risen, by the same rule as a comparison of the run with that trace.
type Traced struct {
	Count  *Number
	Steady *Number // Count, adjusted so that it does not depend on sizes, buffer growth or scheduling
	Bytes  *Number
	Size   *Number // size of one message, in bytes
	Stacks *Number // number of call stacks that copy, per message; optional
	From   string  // how Size was found: "declared" by b.SetBytes, inferred from "copies", or absent

	HandWritten *Number // the part of Count that is the program's own hand-written codecs and hashes; optional
	Delegated   *Number // the part of Count that is other codecs and hashes, called by hand-written ones; optional

	node *yaml.Node `yaml:"-"` // Ratchet finds the positions of the fields here
}

// UnmarshalYAML reads the fields of t, and keeps their positions in the file.
func (t *Traced) UnmarshalYAML(n *yaml.Node) error {
	type tracedFields Traced // lacks UnmarshalYAML, so Load does not recurse
	t.node = n
	return n.Load((*tracedFields)(t), yaml.WithKnownFields())
}

func (t *Traced) work() rule.Work {
	return rule.Work{
		Amount: rule.Amount{
			Count: t.Count.Value, Steady: t.Steady.Value, Bytes: t.Bytes.Value,
			HandWritten: cmp.Or(t.HandWritten, &Number{}).Value, Delegated: cmp.Or(t.Delegated, &Number{}).Value,
		},
		Size:       t.Size.Value,
		SizeFrom:   t.From,
		CopyStacks: cmp.Or(t.Stacks, &Number{}).Value,
	}
}

// checkTraced returns what is wrong with l, whose Traced must be set, or "" if l is valid.
func (l *Limit) checkTraced() string {
	switch {
	case slices.ContainsFunc([]*Number{l.Traced.Count, l.Traced.Steady, l.Traced.Bytes, l.Traced.Size}, func(n *Number) bool { return n == nil || n.Value < 0 || n.Percent }):
		return "traced needs the numbers count, steady, bytes and size"
	case l.Traced.From != "" && l.Traced.From != verdict.SizeDeclared && l.Traced.From != verdict.SizeFromCopies:
		return "from is declared or copies"
	case l.Min != nil || l.Max != nil || l.Equal != nil || l.Change != nil:
		return "traced cannot be combined with min, max, equal or change: write two limits"
	case len(l.Metric) > 1 || len(l.Metric) == 1 && !event.CountedBy(l.Metric[0]).IsKnown():
		return "traced needs one metric that is a count, as copies/msg"
	case len(l.Metric) == 1 && event.CountedBy(l.Metric[0]).IsCost():
		return "traced does not apply to allocations and system calls: limit them with max"
	}
	return ""
}

// seriesWorkPerRun returns the work for one kind of event in each run of series.
func seriesWorkPerRun(x *verdict.Index, series verdict.Series, kind event.Kind, where verdict.Where) (all []rule.Work) {
	for _, run := range x.RunsOf(series) {
		all = append(all, evidence.WorkOf(x, run, kind, where))
	}
	return all
}

// workPerRun returns the work for r's event, node and site in each run of its series.
func (r *Result) workPerRun(x *verdict.Index) []rule.Work {
	return seriesWorkPerRun(x, r.Series, event.CountedBy(r.Metric), verdict.Where{Node: r.Node, Site: r.Site})
}

// judgeTraced compares the work for r's event, node and site with l.Traced, and stores the outcome in r.
func (r *Result) judgeTraced(l Limit, s *judgeState) {
	if !s.run.HasUnits() {
		r.Status, r.Cause = NotKnown, "the limit is for a trace of format 2 or later, and the run is none"
		return
	}
	kind := event.CountedBy(r.Metric)
	before := l.Traced.work()
	works := r.workPerRun(s.run)
	worst := works[0]
	risenMeasure := rule.Unchanged
	for _, w := range works {
		if measure := rule.Rise(kind, before, w); measure != rule.Unchanged {
			worst = w
			risenMeasure = measure
			r.Outside++
		}
	}
	if note := evidence.SizeNote(before, worst); note != "" {
		s.addNote(note)
	}
	before, worst, hasDisplaced := rule.WithDisplaced(before, worst)
	if hasDisplaced {
		s.addNote(evidence.DisplacedNote)
	}

	formatCount := func(v float64) string { return verdict.FormatValue(r.Metric, roundToTwoDecimals(v)) }
	_, maxBytes := rule.ByteRange(before, worst)
	r.Runs = len(works)
	r.Value = new(roundToTwoDecimals(risenMeasure.Of(worst.Amount)))
	switch risenMeasure {
	case rule.Unchanged:
		r.Status = Holds
		r.Allowed = fmt.Sprintf("at most %s steady, and %s",
			formatCount(before.Steady), verdict.FormatValue("bytes", maxBytes))
		return
	case rule.ByBytes:
		r.Metric = kind.BytesMetric()
		r.writtenMetric = ""
		r.Allowed = "at most " + verdict.FormatValue(r.Metric, maxBytes)
	default:
		r.Allowed = "at most " + formatCount(risenMeasure.Of(before.Amount))
	}
	r.At, r.Sources = r.responsibleSites(s.run, s.base)
	steadyDiffersFromCount := math.Abs(worst.Count-worst.Steady) > countPrecision
	if risenMeasure == rule.BySteady && steadyDiffersFromCount {
		r.Metric = "steady " + r.Metric
		r.writtenMetric = ""
	}
	r.Status = l.violationStatus()
}

// countPrecision is the precision with which counts of a trace are printed.
const countPrecision = 0.01

func roundToTwoDecimals(v float64) float64 { return math.Round(100*v) / 100 }

// maxWork returns the maximum of each field over works, rounded for a budget. SizeFrom is that of works[0].
func maxWork(works []rule.Work) rule.Work {
	most := rule.Work{SizeFrom: works[0].SizeFrom}
	raise := func(figure *float64, to, stepsPerUnit float64) {
		*figure = max(*figure, math.Round(stepsPerUnit*to)/stepsPerUnit)
	}
	for _, w := range works {
		raise(&most.Count, w.Count, 100)
		raise(&most.Steady, w.Steady, 100)
		raise(&most.HandWritten, w.HandWritten, 100)
		raise(&most.Delegated, w.Delegated, 100)
		raise(&most.CopyStacks, w.CopyStacks, 100)
		raise(&most.Bytes, w.Bytes, 1)
		raise(&most.Size, w.Size, 1)
	}
	return most
}

// initialTracedBound returns the YAML line "traced: {...}" with which Init bounds a count of a trace. It returns ""
// if the metric gets a plain bound from initialBound instead.
func initialTracedBound(x *verdict.Index, series verdict.Series, metric string) string {
	kind := event.CountedBy(metric)
	if !kind.IsKnown() || !x.HasUnits() {
		return ""
	}
	w := maxWork(seriesWorkPerRun(x, series, kind, verdict.Where{}))
	if w.Count < countPrecision && w.Steady < countPrecision && kind != event.Copy {
		return ""
	}
	text := fmt.Sprintf("count: %v, steady: %v, bytes: %.0f, size: %.0f", w.Count, w.Steady, w.Bytes, w.Size)
	if w.SizeFrom != "" {
		text += ", from: " + w.SizeFrom
	}
	if kind == event.Copy || w.SizeFrom == verdict.SizeFromCopies {
		text += fmt.Sprint(", stacks: ", w.CopyStacks)
	}
	if w.HandWritten > 0 {
		text += fmt.Sprint(", handwritten: ", w.HandWritten)
	}
	if w.Delegated > 0 {
		text += fmt.Sprint(", delegated: ", w.Delegated)
	}
	return "traced: {" + text + "}"
}
