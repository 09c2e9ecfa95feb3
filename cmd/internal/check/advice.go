package check

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// noteHowToAcceptRises adds a note on how to accept a rise, if any of causes is a rise in work per message.
func (j *judgement) noteHowToAcceptRises(causes []diff.Cause) {
	rises := slices.DeleteFunc(slices.Clone(causes), func(c diff.Cause) bool { return c.Better })
	if len(rises) == 0 {
		return
	}
	alternative := ""
	if !slices.ContainsFunc(rises, func(c diff.Cause) bool { return !isAllocationRise(c) }) {
		alternative = `; to let all allocations pass, write "allocations: advisory" into ` + trace.SettingsFile
	}
	j.note("to accept an intended rise, run %s --update and commit %s%s", j.Name, lockFile, alternative)
}

func (j *judgement) noteHowToRecordRemoval() {
	j.note("to record a removed or renamed benchmark, run %s --update and commit %s", j.Name, lockFile)
}

// noteExceedsAccepted explains a rise that fails although msgpath.lock accepts a rise in each benchmark that shows it.
// That happens if the measured counts, in after, exceed the counts that the lock accepts, in accepted.
func (j *judgement) noteExceedsAccepted(causes []diff.Cause, accepted, after verdict.Record) {
	acceptedIndex := evidence.Match(accepted, after).Before
	lacksAcceptedRise := func(p diff.Change) bool { return !acceptedIndex.Has(p.Series) }
	for _, cause := range causes {
		if !cause.Better && !slices.ContainsFunc(cause.Places, lacksAcceptedRise) {
			j.note("%s accepts a rise, but the measured counts exceed those that it records", lockFile)
		}
	}
}

// noteHowToDeclareSize recommends b.SetBytes if the number of copies rose in a benchmark that declares no message size.
// The trace then infers the size from the copies and may take a chunk for a whole message. Code that copies the same
// bytes in smaller chunks would seem to copy each message more often.
func (j *judgement) noteHowToDeclareSize(result diff.Result, after verdict.Record) {
	isInferred := make(map[verdict.Series]bool)
	for _, run := range after.Runs {
		isInferred[run.Series] = run.SizeFrom == verdict.SizeFromCopies
	}
	// Each chunk may have a header, so smaller chunks can add a few bytes. Growth beyond this factor has another cause.
	const maxHeaderGrowth = 1.1
	copiesMoreBytes := make(map[verdict.Series]bool)
	for _, t := range result.Totals {
		copiesMoreBytes[t.Series] = slices.ContainsFunc(t.Rows, func(row diff.Total) bool {
			return event.Of(row.Event) == event.Copy && row.Unit == "bytes" && row.After > maxHeaderGrowth*row.Before
		})
	}
	mayBeSmallerChunks := func(p diff.Change) bool {
		return event.Of(p.Event) == event.Copy && isInferred[p.Series] && !copiesMoreBytes[p.Series]
	}
	for _, cause := range result.Causes {
		if !cause.Better && slices.ContainsFunc(cause.Places, mayBeSmallerChunks) {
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
