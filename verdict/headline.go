package verdict

import (
	"fmt"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/verdict/internal/unit"
)

// Headline summarises the work per message of a traced series: "relay: 2,050 messages of 65.0 kB, each decoded
// 6 times, hashed 5 times and encoded once." It returns "" if no run is valid.
func (r *Record) Headline(path string) string {
	runs := r.runsWith(path)
	if len(runs) == 0 {
		return ""
	}
	x, run := r.Index(), runs[0]
	name, what := run.Scenario, "messages"
	switch {
	case run.Unit == UnitIteration:
		name, what = run.Name(), "iterations"
	case run.Unit == UnitEstimate && run.Estimated == 0 && len(r.Chains)+len(r.Facts) == 0:
		return name + ": no event was recorded."
	case path != Messages:
		what = "other buffers"
	}
	if run.Messages+run.Estimated > 0 {
		what = FormatValue("", float64(run.Messages+run.Estimated)) + " " + what
	}
	if size := x.Values(run.Series, MessageSize, Where{}); len(size) > 0 && run.SizeFrom != SizeFromCopies {
		what += " of " + FormatValue(MessageSize, Median(size))
	}
	switch {
	case run.Unit == UnitCall && r.Settings["per"] != "":
		what += " (calls of " + r.Settings["per"] + ")"
	case !r.formatOf(run).HasSteadyCounts() && path != Messages:
		what += " at " + path
	}
	if run.Unit != UnitEstimate || len(r.Chains) == 0 {
		return name + ": " + what + x.workOnEach(run) + "." + x.costsOfEach(run)
	}
	text := name + ": in total " + r.totals(run) + "."
	if run.Estimated > 0 {
		text += " Estimate: " + what + x.workOnEach(run) + "."
	}
	return text
}

// workOnEach returns ", each decoded twice and hashed once".
func (x *Index) workOnEach(run Run) string {
	var done []string
	copies := ""
	isSteady := x.formatOf(run).HasSteadyCounts()
	for _, kind := range event.All() {
		count := unit.RoundEvents(Median(x.Values(run.Series, kind.CountMetric(), Where{})))
		switch {
		case !(count > 0) || kind.IsCost():
		case kind == event.Copy && isSteady: // most copies are of a part of a message
			bytes := Median(x.Values(run.Series, kind.BytesMetric(), Where{}))
			copies = fmt.Sprintf(" with %s in %s", FormatValue("bytes", bytes), counted(count, "copy", "copies"))
		case count == 1:
			done = append(done, kind.Participle()+" once")
		case count == 2:
			done = append(done, kind.Participle()+" twice")
		default:
			done = append(done, kind.Participle()+" "+FormatValue(kind.CountMetric(), count)+" times")
		}
	}
	switch {
	case len(done) > 0 && copies != "":
		return ", each " + sentenceList(done) + "," + copies
	case len(done) > 0:
		return ", each " + sentenceList(done)
	case copies != "":
		return ", each" + copies
	case isSteady:
		return ", with no event"
	}
	return ""
}

// costsOfEach returns " Each takes 7 allocations (4.32 kB) and 1 write.", or "" if there are none.
func (x *Index) costsOfEach(run Run) string {
	var costs []string
	for _, kind := range event.All() {
		count := unit.RoundEvents(Median(x.Values(run.Series, kind.CountMetric(), Where{})))
		switch {
		case !(count > 0) || !kind.IsCost():
		case kind == event.Alloc:
			bytes := Median(x.Values(run.Series, kind.BytesMetric(), Where{}))
			costs = append(costs, counted(count, "allocation", "allocations")+" ("+FormatValue("bytes", bytes)+")")
		default:
			costs = append(costs, counted(count, kind.String(), kind.String()+"s"))
		}
	}
	if len(costs) == 0 {
		return ""
	}
	return " Each takes " + sentenceList(costs) + "."
}

// totals returns "1.00 MB decoded (500 events) and 300 B copied (2 events)" for a run without messages.
func (r *Record) totals(run Run) string {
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
			parts = append(parts, fmt.Sprintf("%s %s (%s)", FormatValue("bytes", bytes[event]), Verbs[event][1], counted(count[event], "event", "events")))
		}
	}
	return sentenceList(parts)
}

func counted(n float64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return FormatValue("copies/msg", n) + " " + many
}

// sentenceList returns "a, b and c".
func sentenceList(words []string) string {
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " and " + words[n-1]
	}
	return strings.Join(words, "")
}
