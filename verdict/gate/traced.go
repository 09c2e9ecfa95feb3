package gate

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// Traced is the work of an earlier trace, per message. A limit with it fails where a comparison
// with that trace would: for counts that depend on buffer growth or scheduling.
type Traced struct {
	Count  *Number
	Steady *Number // the count without that dependence
	Bytes  *Number
	Size   *Number // of a message
}

func (t *Traced) numbers() []*Number { return []*Number{t.Count, t.Steady, t.Bytes, t.Size} }

func (t *Traced) work() evidence.Work {
	return evidence.Work{Count: t.Count.Value, Steady: t.Steady.Value, Bytes: t.Bytes.Value, Size: t.Size.Value}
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
	case slices.ContainsFunc(l.Traced.numbers(), func(n *Number) bool { return n == nil || n.Value < 0 || n.Percent }):
		return "traced needs the numbers count, steady, bytes and size"
	case l.Min != nil || l.Max != nil || l.Equal != nil || l.Change != nil:
		return "traced stands beside min, max, equal or change: write two limits"
	case len(l.Metric) > 1 || len(l.Metric) == 1 && eventOf(l.Metric[0]) == "":
		return "traced needs one metric that is a count, as copies/msg"
	}
	return ""
}

// works returns the work behind a figure in each run.
func (r *Result) works(x *verdict.Index) (all []evidence.Work) {
	for _, run := range x.RunsOf(r.Series) {
		all = append(all, evidence.WorkOf(x, run, eventOf(r.Metric), verdict.Where{Node: r.Node, Site: r.Site}))
	}
	return all
}

// judgeTraced compares a figure with a limit that has traced.
func (r *Result) judgeTraced(l Limit, s *subject) {
	if !s.run.HasUnits() {
		r.Status, r.Cause = NotKnown, "the limit is for a trace of format 2, and the run is none"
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
	if !before.SameSize(worst) {
		s.note("the messages have another size than the budget's, so bytes are compared only within a factor of 2")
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
		r.Allowed = "at most " + verdict.FormatValue(r.Metric, high)
	default:
		r.Allowed = "at most " + count(by.Of(before))
	}
	r.At, r.Sources = r.behind(s.run, s.base)
	if by == evidence.BySteady {
		r.Metric = "steady " + r.Metric
	}
	if r.Status = Failed; l.Warn {
		r.Status = Warning
	}
}

// heaviest returns the most of each figure in some runs.
func heaviest(works []evidence.Work) (most evidence.Work) {
	for _, w := range works {
		most = evidence.Work{Count: max(most.Count, w.Count), Steady: max(most.Steady, w.Steady), Bytes: max(most.Bytes, w.Bytes), Size: max(most.Size, w.Size)}
	}
	return evidence.Work{Count: math.Round(100*most.Count) / 100, Steady: math.Round(100*most.Steady) / 100, Bytes: math.Round(most.Bytes), Size: math.Round(most.Size)}
}

// firstTracedBound returns the line of a limit for a count that max cannot bound, or "".
func firstTracedBound(x *verdict.Index, series verdict.Series, metric string) string {
	event := eventOf(metric)
	if event == "" || !x.HasUnits() {
		return ""
	}
	works := (&Result{Series: series, Metric: metric}).works(x)
	if !slices.ContainsFunc(works, func(w evidence.Work) bool { return !w.IsPlain(event) }) {
		return ""
	}
	w := heaviest(works)
	return fmt.Sprintf("traced: {count: %v, steady: %v, bytes: %.0f, size: %.0f}", w.Count, w.Steady, w.Bytes, w.Size)
}

// tightened returns the numbers for a limit with traced if the run does less, else nil.
func (s *subject) tightened(b Budget, l Limit) []float64 {
	var works []evidence.Work
	for _, r := range s.results(b, l) {
		if r.Status != Holds {
			return nil
		}
		works = append(works, r.works(s.run)...)
	}
	w := heaviest(works)
	if l.Traced.work().Since(w, eventOf(l.Metric[0])) == evidence.Unchanged {
		return nil
	}
	return []float64{w.Count, w.Steady, w.Bytes, w.Size}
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

// isGenerated reports whether a budget has the comment that Init writes for all but traces of format 2.
func isGenerated(text []byte) bool {
	return strings.Contains(string(text), "# Counts are exact: one event more")
}
