package diff

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/verdict"
)

// causeKey narrows the search for the cause of a change.
type causeKey struct {
	site, line string     // "" for bytes
	cost       event.Kind // an allocation or a system call shares no sentence with other events
	size       int        // of the change, in steps of 2 %: like changes are at most one step apart
}

func (c Change) keys() (keys []causeKey) {
	delta, ofBytes := c.delta()
	size := int(math.Floor(50 * math.Log(math.Abs(delta))))
	cost := event.Unknown
	if c.kind().IsCost() {
		cost = c.kind()
	}
	if ofBytes {
		return []causeKey{{cost: cost, size: size}}
	}
	if len(c.lines) == 0 {
		return []causeKey{{site: c.Site, cost: cost, size: size}}
	}
	for _, line := range c.lines {
		keys = append(keys, causeKey{c.Site, line, cost, size})
	}
	return keys
}

// causesOf joins changes into causes, those for the worse first. One cause is the same
// change at one source line, or at one call site where no line is known, wherever it shows.
// Messages that only became larger are one cause at all sites.
func causesOf(changes []Change) (causes []Cause) {
	candidates := make(map[causeKey][]int)
	for _, c := range changes {
		if c.implied {
			continue
		}
		delta, ofBytes := c.delta()
		shared := func(old Cause) []string { return without(c.lines, without(c.lines, old.Lines)) }
		i := len(causes)
		for _, key := range c.keys() {
			for size := key.size - 1; size <= key.size+1; size++ {
				for _, j := range candidates[causeKey{key.site, key.line, key.cost, size}] {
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
		causes[i].Sentence, causes[i].Source = causes[i].sentence(), causes[i].source()
		causes[i].composed = causes[i].Sentence
	}
	for _, c := range changes {
		if c.implied { // it joins the cause that explains it, whose sentence stays as it is
			shows := func(cause Cause) bool {
				return !cause.Better && slices.ContainsFunc(cause.Places, func(p Change) bool { return p.Series == c.Series && c.isExplainedBy([]Change{p}) })
			}
			i := slices.IndexFunc(causes, shows)
			causes[i].Places = append(causes[i].Places, c)
		}
	}
	slices.SortStableFunc(causes, func(a, b Cause) int {
		if a.Better != b.Better {
			return map[bool]int{false: -1, true: 1}[a.Better]
		}
		// Of one line in a trace, a decode says more than the bytes that it copies.
		vague := func(c Cause) int {
			_, ofBytes := c.Places[0].delta()
			return map[bool]int{true: 1}[ofBytes && c.Places[0].traced]
		}
		return cmp.Or(vague(a)-vague(b), len(b.Places)-len(a.Places))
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
	first, candidates := c.Places[0], ""
	if first.unsure && len(c.Lines) > 1 {
		candidates, lines = lines, ""
	}
	switch {
	case subject == "-" && len(c.Lines) == 1 && first.traced:
		subject = lines
	case subject == "-" && lines != "":
		subject = "the code at " + lines
	case subject == "-":
		subject = "the code"
	case len(c.Lines) == 1 || ofBytes && lines != "":
		subject = lines
	case lines != "":
		subject += " (" + lines + ")"
	}
	change, amount := timesChanged(delta), direction(c.Better)
	var text string
	switch {
	case ofBytes && first.kind() == event.Alloc:
		text = fmt.Sprintf("%s allocates %s %s per message, %s", subject, verdict.FormatValue("bytes", math.Abs(delta)), amount, where(c.Places))
	case first.kind().IsCost():
		text = fmt.Sprintf("%s %s %s per message%s, %s", subject, costVerb(first.kind()), strings.TrimSuffix(change, " on average"), c.size(), where(c.Places))
	case ofBytes:
		done := "processed at " + subject
		if slices.Equal(c.Sites, []string{"-"}) {
			var verbs []string
			for _, p := range c.Places {
				verbs = append(verbs, p.kind().Participle())
			}
			done = strings.TrimSuffix(list(unique(verbs))+" at "+lines, " at ")
		}
		text = fmt.Sprintf("%s %s of every message is %s, %s",
			verdict.FormatValue("hashed bytes/msg", math.Abs(delta)), amount, done, where(c.Places))
	default:
		// Events that changed at the same places share a clause.
		var at []string
		does := make(map[string][]string)
		for _, kind := range event.All() {
			places := slices.DeleteFunc(slices.Clone(c.Places), func(p Change) bool { return p.kind() != kind })
			if w := where(places); w != "" {
				if does[w] == nil {
					at = append(at, w)
				}
				does[w] = append(does[w], kind.Verb())
			}
		}
		text = fmt.Sprintf("%s %s every message %s%s, %s", subject, list(does[at[0]]), change, c.size(), at[0])
		for _, w := range at[1:] {
			text += fmt.Sprintf(", and %s it, %s", list(does[w]), w)
		}
	}
	text += first.inRuns()
	if candidates != "" {
		text += "; it is not known which line is new, and the candidates are " + candidates
	}
	return text
}

// size returns " (4.10 kB)" for the bytes by which a trace's count changed, and "" if they are not known.
func (c Cause) size() string {
	sizes := bytesChanged(c.Places, c.Better)
	if len(sizes) == 0 {
		return ""
	}
	return " (" + formatSizes(sizes) + ")"
}

// source returns the value of [Cause.Source].
func (c Cause) source() (texts map[string]string) {
	for _, p := range c.Places {
		for _, line := range c.Lines {
			if text := p.texts[line]; text != "" && slices.Contains(p.lines, line) {
				if texts == nil {
					texts = make(map[string]string)
				}
				texts[line] = text
			}
		}
	}
	return texts
}

// quoted returns the first source lines of a cause with their numbers, as "23 |  spare = bytes.Clone(wire)".
// If the cause spans several files, each line has its file name. An improvement quotes the baseline's source,
// with the prefix "old line".
func (c *Cause) quoted() (lines []string) {
	if c == nil || len(c.Source) == 0 {
		return nil
	}
	file, _, _ := strings.Cut(c.Lines[0], ":")
	oneFile := !slices.ContainsFunc(c.Lines, func(line string) bool { return !strings.HasPrefix(line, file+":") })
	for _, line := range c.Lines {
		if text := c.Source[line]; text != "" && len(lines) < mostParts {
			if oneFile {
				line = line[len(file)+1:]
			}
			if c.Better {
				line = "old line " + line
			}
			lines = append(lines, escape.Line(line+" |  "+text))
		}
	}
	return lines
}

// where names places by path: "on envelope and zerocopy (macro B, micro node)".
func where(places []Change) string {
	var paths, groups, benchmarks []string
	at := make(map[string][]string) // scenarios and nodes of each path
	for _, p := range places {
		if p.benchmark != "" {
			benchmarks = append(benchmarks, p.benchmark)
			continue
		}
		paths = append(paths, p.Path)
		at[p.Path] = append(at[p.Path], strings.TrimSuffix(p.Scenario+" "+p.Node, " -"))
	}
	if len(benchmarks) > 0 {
		groups = append(groups, "in "+list(abridge(unique(benchmarks))))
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
