package diff

import (
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// confirmAllocations settles whether a change of allocations is confirmed, or is none.
func (c *comparison) confirmAllocations(of verdict.Series, found rule.Change, before, after []tracedRun) rule.Change {
	if c.isAgainstAccepted() {
		found.IsConfirmed = true // an accepted count must not excuse a further rise
		return found
	}
	// One run before the change cannot show its own noise.
	found.IsConfirmed = found.IsConfirmed && rule.AreRepeats(len(before))
	corrected := rule.WithUntraced(found, worksOf(before), worksOf(after), c.UntracedRuns(of))
	isRuledOut := found.Rose && corrected.By == rule.Unchanged
	if !isRuledOut {
		return corrected
	}

	// An untraced run is not the traced workload: it is longer, includes set-up, and lacks some sub-benchmarks.
	// It may never reach a new allocation, so it excuses only lines that the base has too. A run that saves
	// traced allocations has reached the change, as when a pool that must fill first replaces one for each message.
	was, is := before[0], after[found.First]
	total := Change{Place: verdict.Place{Series: of, Event: event.Alloc.String()}}
	var lines []string
	for _, rise := range c.explain(total, was, is, found.By) {
		lines = append(lines, rise.lines...)
	}
	if hasWrittenLine(lines, was.Source, is.Source) && !c.UntracedRuns(of).HasLowerCount(was.work.Amount) {
		return found
	}
	const note = "allocations rose in the traces but not with -benchmem, as when a longer queue fills"
	if len(lines) == 0 {
		c.note(note, of.Name())
	}
	for _, line := range lines {
		c.note(note, line)
	}
	return corrected
}

// hasWrittenLine reports whether a diff of two sources would show one of some lines of the second as added.
func hasWrittenLine(lines []string, before, after verdict.Source) bool {
	aligned := newAlignment(before, after)
	return slices.ContainsFunc(lines, func(line string) bool {
		_, isOwn := after.Texts[line]
		return isOwn && aligned.inFirst(1, line) == ""
	})
}
