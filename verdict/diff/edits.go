package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// A statement is a line of a function. Own lines go by their text, because a change shifts their numbers.
type statement struct{ function, text string }

// edits has, for a statement that a change has written, the one that it replaces.
type edits map[statement]statement

// editsOf pairs the statements that a change has removed from a function with those that it has
// added. An edited line that races would otherwise be left out on one side and counted on the other.
//
// Similar texts are paired first, then those whose work may be the same. Of these, statements that
// vary go before steady ones, so that in doubt a steady new line counts as new.
func editsOf(before, after []tracedRun) edits {
	sourceBefore := sourceOf(before)
	sourceAfter := sourceOf(after)
	// The source must tell, because a race can also keep an unchanged line out of all runs of a side.
	aligned := newAlignment(sourceBefore, sourceAfter)
	touched := func(side int, source verdict.Source) map[string]bool {
		texts := make(map[string]bool)
		for line, text := range source.Texts {
			texts[text] = texts[text] || aligned.inFirst(side, line) == ""
		}
		return texts
	}
	removedTexts := touched(0, sourceBefore)
	addedTexts := touched(1, sourceAfter)

	spreads := spreadsOf(before, after, true, ownStatements)
	works := func(a rule.Amount) bool { return a.Count > 0 }
	var removed, added []statement
	for _, s := range slices.SortedFunc(maps.Keys(spreads), func(a, b statement) int {
		return cmp.Or(cmp.Compare(a.function, b.function), cmp.Compare(a.text, b.text))
	}) {
		if removedTexts[s.text] && !slices.ContainsFunc(spreads[s].After, works) {
			removed = append(removed, s)
		}
		if addedTexts[s.text] && !slices.ContainsFunc(spreads[s].Before, works) {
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
			for _, likely := range []bool{similar(was.text, is.text), !both.IsClearlyApart(), both.Varies()} {
				rank *= 2
				if likely {
					rank++
				}
			}
			candidates = append(candidates, candidate{was, is, rank})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return b.rank - a.rank })
	edited, paired := make(edits), make(map[statement]bool)
	for _, c := range candidates {
		if !paired[c.was] && !paired[c.is] {
			edited[c.is], paired[c.was], paired[c.is] = c.was, true, true
		}
	}
	return edited
}

// sourceOf joins what some runs know about their source.
func sourceOf(runs []tracedRun) verdict.Source {
	source := verdict.Source{Texts: make(map[string]string), Fingerprints: make(map[string]string)}
	for _, run := range runs {
		maps.Copy(source.Texts, run.Source.Texts)
		maps.Copy(source.Fingerprints, run.Source.Fingerprints)
	}
	return source
}

// similar reports whether the common start and end of two texts make up most of both.
func similar(a, b string) bool {
	start, end, shorter := 0, 0, min(len(a), len(b))
	for start < shorter && a[start] == b[start] {
		start++
	}
	for start+end < shorter && a[len(a)-1-end] == b[len(b)-1-end] {
		end++
	}
	return 2*(start+end) > max(len(a), len(b))
}

// ownStatements returns the route of a chain through own code.
func ownStatements(c verdict.Chain, source verdict.Source) (route []statement) {
	for _, frame := range c.Frames {
		function, at, _ := strings.Cut(frame, " ")
		if text, own := source.Texts[at]; own {
			route = append(route, statement{function, text})
		}
	}
	return route
}

// keysOf names the line of a chain and its route, as they read before the change.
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
