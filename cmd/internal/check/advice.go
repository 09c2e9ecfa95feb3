package check

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// offerAcceptance adds a note on how to accept the rises among causes, if there are any.
func (j *judgement) offerAcceptance(causes []diff.Cause) {
	rises := slices.DeleteFunc(slices.Clone(causes), func(c diff.Cause) bool { return c.Better })
	if len(rises) == 0 {
		return
	}
	alternative := ""
	if !slices.ContainsFunc(rises, func(c diff.Cause) bool { return !failsForAllocations(c) }) {
		alternative = `; to let all allocations pass, write "allocations: advisory" into ` + trace.SettingsFile
	}
	j.note("to accept an intended rise, run %s --update and commit %s%s", j.Name, lockFile, alternative)
}

func (j *judgement) offerRemoval() {
	j.note("to record a removed or renamed benchmark, run %s --update and commit %s", j.Name, lockFile)
}

// noteExceeded adds a note if a cause fails although the lock accepts a rise in each of its series. The measured
// counts then exceed the accepted ones.
func (j *judgement) noteExceeded(causes []diff.Cause, accepted, after verdict.Record) {
	marked := evidence.Match(accepted, after).Before
	isUnmarked := func(p diff.Change) bool { return !marked.Has(p.Series) }
	for _, cause := range causes {
		if !cause.Better && !slices.ContainsFunc(cause.Places, isUnmarked) {
			j.note("%s accepts a rise, but the measured counts exceed those that it records", lockFile)
		}
	}
}

// noteUnknownSize recommends b.SetBytes if the number of copies rose and the message size is inferred from copies. A
// chunk then counts as a message, so smaller chunks look like more copies.
func (j *judgement) noteUnknownSize(result diff.Result, after verdict.Record) {
	isInferred := make(map[verdict.Series]bool)
	for _, run := range after.Runs {
		isInferred[run.Series] = run.SizeFrom == verdict.SizeFromCopies
	}
	// More chunks have more headers. If the copied bytes grew by more than this factor, chunking is not the cause.
	const maxHeaderGrowth = 1.1
	copiesMore := make(map[verdict.Series]bool)
	for _, t := range result.Totals {
		copiesMore[t.Series] = slices.ContainsFunc(t.Rows, func(row diff.Total) bool {
			return event.Of(row.Event) == event.Copy && row.Unit == "bytes" && row.After > maxHeaderGrowth*row.Before
		})
	}
	mayBeChunks := func(p diff.Change) bool {
		return event.Of(p.Event) == event.Copy && isInferred[p.Series] && !copiesMore[p.Series]
	}
	for _, cause := range result.Causes {
		if !cause.Better && slices.ContainsFunc(cause.Places, mayBeChunks) {
			j.note("if the same bytes are only copied in smaller chunks, declare the message size with b.SetBytes")
		}
	}
}

const exampleBenchmark = `A benchmark sends one message through your code in each iteration. In a _test.go file:

func BenchmarkHandle(b *testing.B) {
	for message := exampleMessage(); b.Loop(); {
		handle(message)
	}
}
`

func (j *judgement) reportNoBenchmark() {
	patterns := j.Packages
	if len(patterns) == 0 {
		patterns = []string{gotree.Everything}
	}
	sentence := "no benchmark ran in " + strings.Join(patterns, " ")
	switch nested := j.overview.nestedWithBenchmarks; {
	case j.Bench != "":
		sentence += " that matches --bench " + j.Bench
	case len(nested) > 0:
		sentence += "; a nested module has benchmarks, so run " + j.Name + " there: " + shortList(nested)
	default:
		j.note("to let only the aliasing check decide, write \"benchmarks: false\" into %s", trace.SettingsFile)
		j.outcome.Advice = exampleBenchmark
	}
	j.addProblem(outcome.NothingCompared, sentence)
}
