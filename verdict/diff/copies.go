package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
)

// addReviews asks for a review of each removed copy that needs one.
func (r *Result) addReviews(copies []verdict.AliasCopy, strict bool) {
	asked := make(map[string]bool) // one line may have had two copies of the same bytes
	for _, c := range copies {
		p := newProblem(outcome.Unreviewed, question(c))
		if asked[c.ID+p.Sentence] {
			continue
		}
		asked[c.ID+p.Sentence] = true
		p.ID, p.Lines = c.ID, []string{c.Line.At}
		if strict {
			r.Problems = append(r.Problems, p)
		} else {
			p.Exit = outcome.Passed
			r.Reviews = append(r.Reviews, p)
		}
	}
}

// question says what is known about a removed copy, and what is left for a reviewer to decide.
func question(c verdict.AliasCopy) string {
	removal := c.Line.At + " no longer copies, and "
	switch c.State {
	case verdict.CopyOutlives:
		return removal + fmt.Sprintf("its bytes outlive %s: they are used at %s. Is their buffer ever reused?", c.Call, c.Used.At)
	case verdict.CopyShared:
		return removal + c.Reason + " fails if the copy is put back. Is the sharing intended?"
	case verdict.CopyWritten:
		return removal + "its bytes are changed in place at " + c.Used.At + ". Does their owner expect that?"
	case verdict.CopyInvalid:
		return removal + "its bytes may be used after they became invalid. Is their buffer ever reused?"
	}
	return removal + "its bytes were not watched, because " + c.Reason + ". Do they outlive the call?"
}

// examined is the line "Aliasing". It says what ran and accounts for every removed copy, and never
// says that the change is safe.
func examined(a verdict.Aliasing, copies evidence.RemovedCopies) string {
	clauses := []string{whatRan(a)}

	var states []string
	add := func(copies []verdict.AliasCopy, one, several string) {
		if len(copies) > 0 {
			states = append(states, counted(len(copies), one, several))
		}
	}
	add(copies.Unsafe, "unsafe", "unsafe")
	add(copies.ToReview, "to review", "to review")
	add(copies.Accepted, "accepted", "accepted")
	add(copies.Contained, "used only within its call", "used only within their calls")
	add(copies.Unshared, "with no mutable bytes in its place", "with no mutable bytes in their place")
	switch {
	case len(a.Copies) > 0:
		clauses = append(clauses, counted(len(a.Copies), "removed copy", "removed copies")+": "+strings.Join(states, ", "))
	case a.Unchecked == "":
		clauses = append(clauses, "found no removed copy")
	}
	return strings.Join(append(clauses, a.Limitations...), "; ")
}

func counted(n int, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprint(n, " ", several)
}

// acceptable returns the IDs of the findings that an entry in the settings would accept.
func (r Result) acceptable() (ids []string) {
	for _, p := range slices.Concat(r.Problems, r.Reviews) {
		if p.ID != "" {
			ids = append(ids, p.ID)
		}
	}
	return unique(ids)
}
