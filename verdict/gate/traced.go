package gate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// Traced is the work of an earlier trace, per message. A limit with it fails where a comparison
// with that trace would.
type Traced struct {
	Count  *Number
	Steady *Number // the count without its dependence on sizes, buffer growth and scheduling
	Bytes  *Number
	Size   *Number // of a message
	Stacks *Number // that copy, per message; optional
	From   string  // of Size: "declared", "copies", or absent

	node *yaml.Node `yaml:"-"` // for Ratchet
}

// UnmarshalYAML reads the figures and keeps their positions.
func (t *Traced) UnmarshalYAML(n *yaml.Node) error {
	type tracedFields Traced // without this method
	t.node = n
	return n.Load((*tracedFields)(t), yaml.WithKnownFields())
}

func (t *Traced) work() evidence.Work {
	return evidence.Work{Count: t.Count.Value, Steady: t.Steady.Value, Bytes: t.Bytes.Value, Size: t.Size.Value, SizeFrom: t.From, CopyStacks: cmp.Or(t.Stacks, &Number{}).Value}
}

// eventOf returns the event that a metric counts, "" if it is no count.
func eventOf(metric string) string {
	if i := slices.Index(verdict.ExactMetrics(), metric); i >= 0 && i < len(verdict.Events) {
		return verdict.Events[i]
	}
	return ""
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
	case len(l.Metric) > 1 || len(l.Metric) == 1 && eventOf(l.Metric[0]) == "":
		return "traced needs one metric that is a count, as copies/msg"
	case len(l.Metric) == 1 && evidence.IsCost(eventOf(l.Metric[0])):
		return "traced does not apply to allocations and system calls: limit them with max"
	}
	return ""
}

// worksOf returns the work for an event in each run of a series.
func worksOf(x *verdict.Index, series verdict.Series, event string, where verdict.Where) (all []evidence.Work) {
	for _, run := range x.RunsOf(series) {
		all = append(all, evidence.WorkOf(x, run, event, where))
	}
	return all
}

// works returns the work behind a figure in each run.
func (r *Result) works(x *verdict.Index) []evidence.Work {
	return worksOf(x, r.Series, eventOf(r.Metric), verdict.Where{Node: r.Node, Site: r.Site})
}

// judgeTraced compares a figure with a limit that has traced.
func (r *Result) judgeTraced(l Limit, s *subject) {
	if !s.run.HasUnits() {
		r.Status, r.Cause = NotKnown, "the limit is for a trace of format 2 or later, and the run is none"
		return
	}
	before, event, works := l.Traced.work(), eventOf(r.Metric), r.works(s.run)
	worst, by := works[0], evidence.Unchanged
	for _, w := range works {
		if measure := w.Since(before, event); measure != evidence.Unchanged {
			worst, by = w, measure
			r.Outside++
		}
	}
	if note := before.SizeNote(worst); note != "" {
		s.note(note)
	}
	count := func(v float64) string { return verdict.FormatValue(r.Metric, math.Round(100*v)/100) }
	_, high := before.ByteRange(worst)
	r.Runs, r.Value = len(works), new(math.Round(100*by.Of(worst))/100)
	switch by {
	case evidence.Unchanged:
		r.Status, r.Allowed = Holds, fmt.Sprintf("at most %s steady, and %s", count(before.Steady), verdict.FormatValue("bytes", high))
		return
	case evidence.ByBytes:
		_, r.Metric = evidence.MetricsOf(event)
		r.written, r.Allowed = "", "at most "+verdict.FormatValue(r.Metric, high)
	default:
		r.Allowed = "at most " + count(by.Of(before))
	}
	r.At, r.Sources = r.behind(s.run, s.base)
	if by == evidence.BySteady && math.Abs(worst.Count-worst.Steady) > 0.01 {
		r.Metric, r.written = "steady "+r.Metric, ""
	}
	if r.Status = Failed; l.Warn {
		r.Status = Warning
	}
}

// heaviest returns the most of each figure in some runs, rounded for a budget. The source of the
// size is that of the first run.
func heaviest(works []evidence.Work) evidence.Work {
	most := evidence.Work{SizeFrom: works[0].SizeFrom}
	raise := func(figure *float64, to, steps float64) { *figure = max(*figure, math.Round(steps*to)/steps) }
	for _, w := range works {
		raise(&most.Count, w.Count, 100)
		raise(&most.Steady, w.Steady, 100)
		raise(&most.CopyStacks, w.CopyStacks, 100)
		raise(&most.Bytes, w.Bytes, 1)
		raise(&most.Size, w.Size, 1)
	}
	return most
}

// firstTracedBound returns the line that bounds a count of a trace, or "" where max does.
func firstTracedBound(x *verdict.Index, series verdict.Series, metric string) string {
	event := eventOf(metric)
	if event == "" || !x.HasUnits() {
		return ""
	}
	w := heaviest(worksOf(x, series, event, verdict.Where{}))
	if w.Count < 0.01 && w.Steady < 0.01 && event != "copy" {
		return ""
	}
	text := fmt.Sprintf("count: %v, steady: %v, bytes: %.0f, size: %.0f", w.Count, w.Steady, w.Bytes, w.Size)
	if w.SizeFrom != "" {
		text += ", from: " + w.SizeFrom
	}
	if event == "copy" || w.SizeFrom == verdict.SizeFromCopies {
		text += fmt.Sprint(", stacks: ", w.CopyStacks)
	}
	return "traced: {" + text + "}"
}

// isForFormatOne reports whether a budget was written for a trace of format 1, and the run has
// format 2. Its limits are for the path that a benchmark no longer has, or gate init wrote them.
func (b Budget) isForFormatOne(run verdict.Record) bool {
	if !run.HasUnits() || slices.ContainsFunc(b.Limits, func(l Limit) bool { return l.Traced != nil }) {
		return false
	}
	hasMessages := slices.ContainsFunc(run.Runs, func(r verdict.Run) bool { return r.Path == verdict.Messages })
	return (b.generated || !hasMessages) && slices.ContainsFunc(b.Limits, func(l Limit) bool { return slices.Contains(l.Path, verdict.Messages) })
}

// isOfFormatTwo reports whether a budget has the comment that Init wrote for traces of format 2.
func isOfFormatTwo(text []byte) bool {
	later, _, _ := strings.Cut(costsComment, ",")
	return strings.Contains(string(text), "# traced holds the work per message") && !strings.Contains(string(text), later)
}

// isGenerated reports whether a budget has the comment that Init writes for all but traces of format 2 and later.
func isGenerated(text []byte) bool {
	return strings.Contains(string(text), "# Counts are exact: one event more")
}
