package diff

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// causeKey narrows the search for the cause of a change.
type causeKey struct {
	site, line string // "" for bytes
	size       int    // of the change, in steps of 2 %: like changes are at most one step apart
}

func (c Change) keys() (keys []causeKey) {
	delta, ofBytes := c.delta()
	size := int(math.Floor(50 * math.Log(math.Abs(delta))))
	if ofBytes {
		return []causeKey{{size: size}}
	}
	if len(c.lines) == 0 {
		return []causeKey{{site: c.Site, size: size}}
	}
	for _, line := range c.lines {
		keys = append(keys, causeKey{c.Site, line, size})
	}
	return keys
}

// causesOf joins changes into causes, those for the worse first. One cause is the same
// change at one source line, or at one call site where no line is known, wherever it shows.
// Messages that only became larger are one cause at all sites.
func causesOf(changes []Change) (causes []Cause) {
	candidates := make(map[causeKey][]int)
	for _, c := range changes {
		delta, ofBytes := c.delta()
		shared := func(old Cause) []string { return without(c.lines, without(c.lines, old.Lines)) }
		i := len(causes)
		for _, key := range c.keys() {
			for size := key.size - 1; size <= key.size+1; size++ {
				for _, j := range candidates[causeKey{key.site, key.line, size}] {
					if j < i && causes[j].Places[0].like(c) && (key.line == "" || len(shared(causes[j])) > 0) {
						i = j
					}
				}
			}
		}
		if i == len(causes) {
			for _, key := range c.keys() {
				candidates[key] = append(candidates[key], i)
			}
			causes = append(causes, Cause{Better: delta < 0, Sites: []string{c.Site}, Lines: slices.Clone(c.lines), Places: []Change{c}})
			continue
		}
		old := &causes[i]
		old.Places = append(old.Places, c)
		if ofBytes {
			old.Lines, old.Sites = append(old.Lines, c.lines...), append(old.Sites, c.Site)
		} else {
			old.Lines = shared(*old)
		}
	}
	for i := range causes {
		causes[i].Sites, causes[i].Lines = unique(causes[i].Sites), unique(causes[i].Lines)
		causes[i].Sentence = causes[i].sentence()
	}
	slices.SortStableFunc(causes, func(a, b Cause) int {
		if a.Better != b.Better {
			return map[bool]int{false: -1, true: 1}[a.Better]
		}
		return len(b.Places) - len(a.Places)
	})
	return causes
}

// sentence says what changed, as "archive/archive.go:164 hashes every message once more,
// on envelope and zerocopy (macro B, micro node)".
func (c Cause) sentence() string {
	delta, ofBytes := c.Places[0].delta()
	subject, lines := list(abridge(c.Sites)), list(c.Lines)
	if n := len(c.Lines); n > 4 {
		lines = fmt.Sprintf("%s and %d more lines", strings.Join(c.Lines[:3], ", "), n-3)
	}
	switch {
	case subject == "-" && lines != "":
		subject = "the code at " + lines
	case subject == "-":
		subject = "the code"
	case len(c.Lines) == 1 || ofBytes && lines != "":
		subject = lines
	case lines != "":
		subject += " (" + lines + ")"
	}
	size := verdict.FormatValue("hashes/msg", math.Abs(delta))
	change := size + " more times"
	if size == "1" {
		change = "once more"
	} else if strings.Contains(size, ".") {
		change += " on average"
	}
	if c.Better {
		change = strings.NewReplacer("once more", "once less", "more", "fewer").Replace(change)
	}

	var text string
	if ofBytes {
		done := "processed at " + subject
		if slices.Equal(c.Sites, []string{"-"}) {
			var verbs []string
			for _, p := range c.Places {
				verbs = append(verbs, verdict.Verbs[p.Event][1])
			}
			done = strings.TrimSuffix(list(unique(verbs))+" at "+lines, " at ")
		}
		text = fmt.Sprintf("%s %s of every message is %s, %s",
			verdict.FormatValue("hashed bytes/msg", math.Abs(delta)), map[bool]string{true: "less", false: "more"}[c.Better], done, where(c.Places))
	} else {
		// Events that changed at the same places share a clause.
		var at []string
		does := make(map[string][]string)
		for _, event := range verdict.Events {
			places := slices.DeleteFunc(slices.Clone(c.Places), func(p Change) bool { return p.Event != event })
			if w := where(places); w != "" {
				if does[w] == nil {
					at = append(at, w)
				}
				does[w] = append(does[w], verdict.Verbs[event][0])
			}
		}
		text = fmt.Sprintf("%s %s every message %s, %s", subject, list(does[at[0]]), change, at[0])
		for _, w := range at[1:] {
			text += fmt.Sprintf(", and %s it, %s", list(does[w]), w)
		}
	}
	if p := c.Places[0]; p.Runs < p.Of {
		text += fmt.Sprintf(", in %d of %d runs", p.Runs, p.Of)
	}
	return text
}

// where names places by path: "on envelope and zerocopy (macro B, micro node)".
func where(places []Change) string {
	var paths, groups []string
	at := make(map[string][]string) // scenarios and nodes of each path
	for _, p := range places {
		paths = append(paths, p.Path)
		at[p.Path] = append(at[p.Path], strings.TrimSuffix(p.Scenario+" "+p.Node, " -"))
	}
	var order []string
	alike := make(map[string][]string) // paths, by their scenarios and nodes
	for _, path := range unique(paths) {
		nodes := abridge(unique(at[path]))
		if path == "" {
			groups = append(groups, "in "+list(nodes))
			continue
		}
		key := strings.Join(nodes, ", ")
		order, alike[key] = append(order, key), append(alike[key], path)
	}
	for _, nodes := range unique(order) {
		groups = append(groups, fmt.Sprintf("on %s (%s)", list(abridge(alike[nodes])), nodes))
	}
	return strings.Join(abridge(groups), " and ")
}
