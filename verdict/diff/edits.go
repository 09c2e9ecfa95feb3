package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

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
func editsOf(sides [2][]tracedRun) edits {
	var sources [2]verdict.Source
	for side, runs := range sides {
		sources[side] = verdict.Source{Texts: make(map[string]string), Fingerprints: make(map[string]string)}
		for _, run := range runs {
			maps.Copy(sources[side].Texts, run.Source.Texts)
			maps.Copy(sources[side].Fingerprints, run.Source.Fingerprints)
		}
	}
	// The source must tell, because a race can also keep an unchanged line out of all runs of a side.
	aligned := newAlignment(sources[0], sources[1])
	touched := [2]map[string]bool{{}, {}}
	for side, source := range sources {
		for line, text := range source.Texts {
			touched[side][text] = touched[side][text] || aligned.inFirst(side, line) == ""
		}
	}
	spreads := spreadsOf(sides, true, ownStatements)
	var only [2][]statement
	for _, s := range slices.SortedFunc(maps.Keys(spreads), func(a, b statement) int {
		return cmp.Or(cmp.Compare(a.function, b.function), cmp.Compare(a.text, b.text))
	}) {
		for side := range only {
			if _, other := spreads[s].bounds(1-side, exactCount); other == 0 && touched[side][s.text] {
				only[side] = append(only[side], s)
			}
		}
	}

	type candidate struct {
		was, is statement
		rank    int
	}
	var candidates []candidate
	for _, was := range only[0] {
		for _, is := range only[1] {
			if was.function != is.function {
				continue
			}
			both, rank := spread{spreads[was][0], spreads[is][1]}, 0
			for _, likely := range []bool{similar(was.text, is.text), !both.changed(), both.varies()} {
				if rank *= 2; likely {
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
