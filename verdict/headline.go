package verdict

import (
	"fmt"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/verdict/internal/unit"
)

// Headline summarises the work per message of the traced series whose Series.Path is path: "relay: 2,050 messages of
// 65.0 kB, each decoded 6 times, hashed 5 times and encoded once." It returns "" if no run is valid.
func (r *Record) Headline(path string) string {
	runs := r.validRunsWithPath(path)
	if len(runs) == 0 {
		return ""
	}
	x := r.Index()
	run := runs[0]
	name := run.Scenario
	subject := "messages"
	switch {
	case run.Unit == UnitIteration:
		name = run.Name()
		subject = "iterations"
	case run.Unit == UnitEstimate && run.Estimated == 0 && len(r.Chains)+len(r.Facts) == 0:
		return name + ": no event was recorded."
	case path != Messages:
		subject = "other buffers"
	}
	if run.Messages+run.Estimated > 0 {
		subject = FormatValue("", float64(run.Messages+run.Estimated)) + " " + subject
	}
	if size := x.Values(run.Series, MessageSize, Where{}); len(size) > 0 && run.SizeFrom != SizeFromCopies {
		subject += " of " + FormatValue(MessageSize, Median(size))
	}
	switch {
	case run.Unit == UnitCall && r.Settings["per"] != "":
		subject += " (calls of " + r.Settings["per"] + ")"
	case !r.formatOf(run).HasSteadyCounts() && path != Messages:
		subject += " at " + path
	}
	if run.Unit != UnitEstimate || len(r.Chains) == 0 {
		return name + ": " + subject + x.describeWorkPerMessage(run) + "." + x.describeCostsPerMessage(run)
	}
	text := name + ": in total " + r.describeTotals(run) + "."
	if run.Estimated > 0 {
		text += " Estimate: " + subject + x.describeWorkPerMessage(run) + "."
	}
	return text
}

// describeWorkPerMessage returns a clause such as ", each decoded twice and hashed once". It leaves out allocations and
// system calls (the "costs"), which describeCostsPerMessage describes.
func (x *Index) describeWorkPerMessage(run Run) string {
	var phrases []string
	copiesClause := ""
	hasSteadyCounts := x.formatOf(run).HasSteadyCounts()
	for _, kind := range event.All() {
		count := unit.RoundEvents(Median(x.Values(run.Series, kind.CountMetric(), Where{})))
		switch {
		case !(count > 0) || kind.IsCost():
		case kind == event.Copy && hasSteadyCounts: // give the bytes too, because most copies are of part of a message
			bytes := Median(x.Values(run.Series, kind.BytesMetric(), Where{}))
			copiesClause = fmt.Sprintf(" with %s in %s",
				FormatValue("bytes", bytes), formatCount(count, "copy", "copies"))
		case count == 1:
			phrases = append(phrases, kind.Participle()+" once")
		case count == 2:
			phrases = append(phrases, kind.Participle()+" twice")
		default:
			phrases = append(phrases, kind.Participle()+" "+FormatValue(kind.CountMetric(), count)+" times")
		}
	}
	switch {
	case len(phrases) > 0 && copiesClause != "":
		return ", each " + sentenceList(phrases) + "," + copiesClause
	case len(phrases) > 0:
		return ", each " + sentenceList(phrases)
	case copiesClause != "":
		return ", each" + copiesClause
	case hasSteadyCounts:
		return ", with no event"
	}
	return ""
}

// describeCostsPerMessage returns a sentence such as " Each takes 7 allocations (4.32 kB) and 1 write.", or "" if the
// series of run has no allocations or system calls.
func (x *Index) describeCostsPerMessage(run Run) string {
	var costs []string
	for _, kind := range event.All() {
		count := unit.RoundEvents(Median(x.Values(run.Series, kind.CountMetric(), Where{})))
		switch {
		case !(count > 0) || !kind.IsCost():
		case kind == event.Alloc:
			bytes := Median(x.Values(run.Series, kind.BytesMetric(), Where{}))
			costs = append(costs, formatCount(count, "allocation", "allocations")+" ("+FormatValue("bytes", bytes)+")")
		default:
			costs = append(costs, formatCount(count, kind.String(), kind.String()+"s"))
		}
	}
	if len(costs) == 0 {
		return ""
	}
	return " Each takes " + sentenceList(costs) + "."
}

// describeTotals returns a phrase such as "1.00 MB decoded (500 events) and 300 B copied (2 events)". It is for a run
// in which the user has not declared what counts as one message.
func (r *Record) describeTotals(run Run) string {
	count, bytes := make(map[string]float64), make(map[string]float64)
	for _, c := range r.Chains {
		if c.Series == run.Series && c.Run == run.Number {
			count[c.Event] += c.Count
			bytes[c.Event] += c.shownBytes()
		}
	}
	var parts []string
	for _, event := range Events {
		if count[event] > 0 {
			parts = append(parts, fmt.Sprintf("%s %s (%s)", FormatValue("bytes", bytes[event]), participles[event], formatCount(count[event], "event", "events")))
		}
	}
	return sentenceList(parts)
}

// formatCount returns n followed by the singular or plural noun, such as "1 copy" or "3 copies".
func formatCount(n float64, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return FormatValue("copies/msg", n) + " " + plural
}

// sentenceList joins words as in "a, b and c".
func sentenceList(words []string) string {
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " and " + words[n-1]
	}
	return strings.Join(words, "")
}
