package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// A statement is a source line in a function. Lines of the program's own code are identified by their text, because
// a change shifts their numbers.
type statement struct{ function, text string }

// edits maps each statement that a change has added to the statement that it replaces.
type edits map[statement]statement

// editsOf pairs the statements that a change has removed from a function with those that it has added. Without the
// pairing, an edited line whose work depends on a race would be left out as noise on one side and counted on the other.
//
// It prefers pairs with similar texts, then pairs whose work may be the same, and then pairs whose work varies
// between runs. So in doubt, an added line with constant work counts as new.
func editsOf(before, after []tracedRun) edits {
	sourceBefore := sourceOf(before)
	sourceAfter := sourceOf(after)
	// Find the changed lines from the source and not from the call stacks, because a race can also keep an unchanged
	// line out of all runs of a side.
	aligned := newAlignment(sourceBefore, sourceAfter)
	changedTexts := func(side int, source verdict.Source) map[string]bool {
		texts := make(map[string]bool)
		for line, text := range source.Texts {
			texts[text] = texts[text] || aligned.positionInFirst(side, line) == ""
		}
		return texts
	}
	removedTexts := changedTexts(0, sourceBefore)
	addedTexts := changedTexts(1, sourceAfter)

	spreads := spreadsOf(before, after, true, ownStatements)
	hasWork := func(a rule.Amount) bool { return a.Count > 0 }
	var removed, added []statement
	for _, s := range slices.SortedFunc(maps.Keys(spreads), func(a, b statement) int {
		return cmp.Or(cmp.Compare(a.function, b.function), cmp.Compare(a.text, b.text))
	}) {
		if removedTexts[s.text] && !slices.ContainsFunc(spreads[s].After, hasWork) {
			removed = append(removed, s)
		}
		if addedTexts[s.text] && !slices.ContainsFunc(spreads[s].Before, hasWork) {
			added = append(added, s)
		}
	}

	type candidate struct {
		was, is statement
		rank    int
	}
	var candidates []candidate
	for _, was := range removed {
		for _, is := range added {
			if was.function != is.function {
				continue
			}
			both := rule.Spread{Before: spreads[was].Before, After: spreads[is].After}
			rank := 0
			for _, likely := range []bool{areSimilar(was.text, is.text), !both.IsClearlyApart(), both.Varies()} {
				rank *= 2
				if likely {
					rank++
				}
			}
			candidates = append(candidates, candidate{was, is, rank})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return b.rank - a.rank })
	edited := make(edits)
	paired := make(map[statement]bool)
	for _, c := range candidates {
		if !paired[c.was] && !paired[c.is] {
			edited[c.is] = c.was
			paired[c.was], paired[c.is] = true, true
		}
	}
	return edited
}

// sourceOf merges the source texts and fingerprints of runs.
func sourceOf(runs []tracedRun) verdict.Source {
	source := verdict.Source{Texts: make(map[string]string), Fingerprints: make(map[string]string)}
	for _, run := range runs {
		maps.Copy(source.Texts, run.Source.Texts)
		maps.Copy(source.Fingerprints, run.Source.Fingerprints)
	}
	return source
}

// areSimilar reports whether the common prefix and suffix of a and b make up more than half of each.
func areSimilar(a, b string) bool {
	start, end := 0, 0
	shorter := min(len(a), len(b))
	for start < shorter && a[start] == b[start] {
		start++
	}
	for start+end < shorter && a[len(a)-1-end] == b[len(b)-1-end] {
		end++
	}
	return 2*(start+end) > max(len(a), len(b))
}

// ownStatements returns the frames of c that are in the program's own code, from the innermost outwards.
func ownStatements(c verdict.Chain, source verdict.Source) (route []statement) {
	for _, frame := range c.Frames {
		function, at, _ := strings.Cut(frame, " ")
		if text, own := source.Texts[at]; own {
			route = append(route, statement{function, text})
		}
	}
	return route
}

// keysOf returns two keys for c: one for its source line, and one for its whole call stack through own code. Edited
// statements appear as they read before the change, so that both sides get the same keys.
func (e edits) keysOf(c verdict.Chain, source verdict.Source) []string {
	name := func(s statement) string {
		s = cmp.Or(e[s], s)
		return s.function + " " + s.text + "\n"
	}
	line := name(statement{c.Site, cmp.Or(source.Texts[c.Line], c.Line)})
	route := line + "\n"
	for _, s := range ownStatements(c, source) {
		route += name(s)
	}
	return []string{line, route}
}
