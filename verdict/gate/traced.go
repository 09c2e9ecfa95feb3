package gate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// Traced is the work of an earlier trace, per message. A limit with it fails where a comparison
// with that trace would.
type Traced struct {
	Count  *Number
	Steady *Number // the count without its dependence on sizes, buffer growth and scheduling
	Bytes  *Number
	Size   *Number // size of one message, in bytes
	Stacks *Number // number of call stacks that copy, per message; optional
	From   string  // origin of Size: "declared", "copies", or absent

	// These parts of Count are optional. See [verdict.Fact].
	HandWritten *Number
	Delegated   *Number

	node *yaml.Node `yaml:"-"` // for Ratchet
}

// UnmarshalYAML reads the figures and keeps their positions.
func (t *Traced) UnmarshalYAML(n *yaml.Node) error {
	type tracedFields Traced // without this method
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

// checkTraced says what is wrong with a limit that has traced.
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

// worksOf returns the work for an event in each run of a series.
func worksOf(x *verdict.Index, series verdict.Series, kind event.Kind, where verdict.Where) (all []rule.Work) {
	for _, run := range x.RunsOf(series) {
		all = append(all, evidence.WorkOf(x, run, kind, where))
	}
	return all
}

// works returns the work behind a figure in each run.
func (r *Result) works(x *verdict.Index) []rule.Work {
	return worksOf(x, r.Series, event.CountedBy(r.Metric), verdict.Where{Node: r.Node, Site: r.Site})
}

// judgeTraced compares a figure with a limit that has traced.
func (r *Result) judgeTraced(l Limit, s *subject) {
	if !s.run.HasUnits() {
		r.Status, r.Cause = NotKnown, "the limit is for a trace of format 2 or later, and the run is none"
		return
	}
	kind := event.CountedBy(r.Metric)
	before := l.Traced.work()
	works := r.works(s.run)
	worst := works[0]
	by := rule.Unchanged
	for _, w := range works {
		if measure := rule.Rise(kind, before, w); measure != rule.Unchanged {
			worst = w
			by = measure
			r.Outside++
		}
	}
	if note := evidence.SizeNote(before, worst); note != "" {
		s.note(note)
	}
	before, worst, hasDisplaced := rule.WithDisplaced(before, worst)
	if hasDisplaced {
		s.note(evidence.DisplacedNote)
	}

	count := func(v float64) string { return verdict.FormatValue(r.Metric, twoDecimals(v)) }
	_, high := rule.ByteRange(before, worst)
	r.Runs = len(works)
	r.Value = new(twoDecimals(by.Of(worst.Amount)))
	switch by {
	case rule.Unchanged:
		r.Status = Holds
		r.Allowed = fmt.Sprintf("at most %s steady, and %s", count(before.Steady), verdict.FormatValue("bytes", high))
		return
	case rule.ByBytes:
		r.Metric = kind.BytesMetric()
		r.written = ""
		r.Allowed = "at most " + verdict.FormatValue(r.Metric, high)
	default:
		r.Allowed = "at most " + count(by.Of(before.Amount))
	}
	r.At, r.Sources = r.behind(s.run, s.base)
	steadyIsNotTheCount := math.Abs(worst.Count-worst.Steady) > lastDecimal
	if by == rule.BySteady && steadyIsNotTheCount {
		r.Metric = "steady " + r.Metric
		r.written = ""
	}
	r.Status = l.statusOutside()
}

// lastDecimal is the precision with which counts of a trace are printed.
const lastDecimal = 0.01

func twoDecimals(v float64) float64 { return math.Round(100*v) / 100 }

// heaviest returns the most of each figure in some runs, rounded for a budget. The source of the
// size is that of the first run.
func heaviest(works []rule.Work) rule.Work {
	most := rule.Work{SizeFrom: works[0].SizeFrom}
	raise := func(figure *float64, to, steps float64) { *figure = max(*figure, math.Round(steps*to)/steps) }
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

// firstTracedBound returns the line that bounds a count of a trace, or "" where max does.
func firstTracedBound(x *verdict.Index, series verdict.Series, metric string) string {
	kind := event.CountedBy(metric)
	if !kind.IsKnown() || !x.HasUnits() {
		return ""
	}
	w := heaviest(worksOf(x, series, kind, verdict.Where{}))
	if w.Count < lastDecimal && w.Steady < lastDecimal && kind != event.Copy {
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
