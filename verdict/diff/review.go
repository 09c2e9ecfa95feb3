package diff

import (
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
)

// Acceptance holds counts that were accepted as intended, even if they are higher than before.
type Acceptance struct {
	Counts verdict.Record
	Reason string // follows "accepted, because" in a note
}

// Review is [Compare] for a change under review, where both sides are known to come from the same project. If
// they have no series in common, the earlier series count as vanished.
//
// A rise passes if an [Acceptance] has exactly the measured count at every place where the rise shows. It is
// then listed in Result.Rises, with a note. An accepted count that is higher or lower does not apply.
//
// If a trace has three or more runs after the change, a rise must show in all of them, and lines whose work
// only varies between runs are ignored. Compare does that only for allocations and system calls.
func Review(before, after verdict.Record, o Options, accepted ...Acceptance) Result {
	changed := make(map[verdict.Place]bool)
	r := compare(before, after, o, &review{changed: changed})
	for i, p := range r.Problems {
		if p.is(outcome.NothingInCommon) && len(before.Runs) > 0 {
			r.Problems[i] = newProblem(outcome.MissingRows, "no longer measured: "+list(abridge(names(before.Series()))))
		}
	}

	reasons := make(map[seriesEvent]string)
	for _, a := range slices.Backward(accepted) { // the first wins
		for _, count := range agreeing(a.Counts, after, o, changed) {
			reasons[count] = a.Reason
		}
	}
	var notes []string
	excused := make(map[string][]string) // names of series, by note
	r.Causes = slices.DeleteFunc(r.Causes, func(c Cause) bool {
		if c.Better || slices.ContainsFunc(c.Places, func(p Change) bool { return reasons[seriesEvent{p.Series, p.kind()}] == "" }) {
			return false
		}
		for _, p := range c.Places {
			note := "accepted, because " + reasons[seriesEvent{p.Series, p.kind()}]
			notes = append(notes, note)
			excused[note] = append(excused[note], p.Name())
		}
		r.addAdvisory(c)
		r.AcceptsRise = true
		return true
	})
	for _, note := range unique(notes) {
		r.Notes = append(r.Notes, note+": "+list(abridge(unique(excused[note]))))
	}

	r.Exit = o.outcomeOf(r)
	r.conclude()
	return r
}

// review is what a comparison for [Review] knows about the call sites of repeated runs.
type review struct {
	changed map[verdict.Place]bool // it adds those whose change is more than noise
	claimed map[verdict.Place]bool // here the first side must lie within the range of the second
}

// seriesEvent is the count of one event in one series.
type seriesEvent struct {
	verdict.Series
	kind event.Kind
}

// agreeing returns the counts that both records have, and that do not differ. A series in which
// anything rose has none: one cause can stand for several events, as a copy does for its allocation.
//
// At a call site that the change has altered, the record must lie within the range of the measured
// runs, or a race there would excuse a further rise. Other sites get the benefit of the doubt,
// because one run of a race often lies outside the range of a few others.
func agreeing(recorded, measured verdict.Record, o Options, altered map[verdict.Place]bool) (counts []seriesEvent) {
	differs, rose := make(map[seriesEvent]bool), make(map[verdict.Series]bool)
	for _, cause := range compare(recorded, measured, o, &review{changed: make(map[verdict.Place]bool), claimed: altered}).Causes {
		for _, p := range cause.Places {
			differs[seriesEvent{p.Series, p.kind()}] = true
			rose[p.Series] = rose[p.Series] || !cause.Better
		}
	}
	matched := evidence.Match(recorded, measured)
	whole := measured.Index()
	for _, p := range matched.Pairs {
		if rose[p.Series] || slices.ContainsFunc(matched.Gaps, func(g evidence.Gap) bool { return g.Series == p.Series && g.Kind != outcome.Note }) {
			continue
		}
		for _, name := range p.Events {
			count := seriesEvent{p.Series, event.Of(name)}
			// A record in an earlier format of traces cannot accept events that it has not counted.
			metric := count.kind.CountMetric()
			isRecounted := !slices.Equal(whole.Values(p.Series, metric, verdict.Where{}), matched.After.Values(p.Series, metric, verdict.Where{}))
			if !differs[count] && !isRecounted {
				counts = append(counts, count)
			}
		}
	}
	return counts
}
