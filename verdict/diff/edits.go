package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// A statement is a source line in a function. A line of the traced program's own modules is identified by its text,
// because a change shifts line numbers.
type statement struct{ function, text string }

// edits maps each statement that a change has added to the statement that it replaces.
type edits map[statement]statement

// editsOf finds the lines that a change has edited, by pairing the statements that it removed from a function with
// those that it added there. dropNoisyLines then treats both versions as one line. Otherwise, if the work at an edited
// line depends on a race, it could be left out as noise on one side of the change and counted on the other.
//
// It prefers pairs with similar texts, then pairs whose work is not clearly different, and then pairs whose work varies
// between runs. So if two added lines match a removed one equally well, the one whose work is constant counts as new.
func editsOf(before, after []tracedRun) edits {
	sourceBefore := sourceOf(before)
	sourceAfter := sourceOf(after)
	// Find the changed lines by comparing the sources. The call stacks cannot tell, because a race can keep an
	// unchanged line from appearing in any run before the change, or in any run after it.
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
		old, replacement statement
		rank             int
	}
	var candidates []candidate
	for _, old := range removed {
		for _, replacement := range added {
			if old.function != replacement.function {
				continue
			}
			both := rule.Spread{Before: spreads[old].Before, After: spreads[replacement].After}
			rank := 0
			for _, likely := range []bool{
				areSimilar(old.text, replacement.text), !both.IsClearlyApart(), both.Varies(),
			} {
				rank *= 2
				if likely {
					rank++
				}
			}
			candidates = append(candidates, candidate{old, replacement, rank})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return b.rank - a.rank })
	edited := make(edits)
	paired := make(map[statement]bool)
	for _, c := range candidates {
		if !paired[c.old] && !paired[c.replacement] {
			edited[c.replacement] = c.old
			paired[c.old], paired[c.replacement] = true, true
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

// ownStatements returns the frames of c that are in the traced program's own modules, from the innermost outwards.
func ownStatements(c verdict.Chain, source verdict.Source) (route []statement) {
	for _, frame := range c.Frames {
		function, at, _ := strings.Cut(frame, " ")
		if text, own := source.Texts[at]; own {
			route = append(route, statement{function, text})
		}
	}
	return route
}

// lineAndStackKeys returns two keys for c: one for its source line, and one for that line together with all its
// ownStatements. The keys have the old text of an edited statement, so they are the same before and after the change.
func (e edits) lineAndStackKeys(c verdict.Chain, source verdict.Source) []string {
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
