package verdict

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/rule"
)

// countChains makes the facts of a trace of format 1, with their source lines, of its chains.
func (r *Record) countChains() {
	r.Facts, r.Lines = nil, nil
	type placeOfRun struct {
		Place
		run int
	}
	facts, lines := make(map[placeOfRun]int), make(map[Place]int)
	for _, c := range r.Chains {
		if c.Library {
			continue
		}
		at := placeOfRun{c.Place, c.Run}
		if _, known := facts[at]; !known {
			facts[at], r.Facts = len(r.Facts), append(r.Facts, Fact{Place: c.Place, Run: c.Run})
		}
		if _, known := lines[c.Place]; !known {
			lines[c.Place], r.Lines = len(r.Lines), append(r.Lines, Line{Place: c.Place})
		}
		fact, line := &r.Facts[facts[at]], &r.Lines[lines[c.Place]]
		fact.Count += c.Count
		fact.Bytes += c.Bytes
		if !slices.Contains(line.At, c.Line) {
			line.At = append(line.At, c.Line)
			slices.Sort(line.At)
		}
	}
	happened := make(map[Place]bool)
	for i, f := range r.Facts {
		for _, run := range r.RunsOf(f.Series) {
			if run.Number == f.Run {
				r.Facts[i].Count = rule.WholeEvents(f.Count, float64(run.Messages))
			}
		}
		happened[f.Place] = happened[f.Place] || r.Facts[i].Count > 0
	}
	r.Facts = slices.DeleteFunc(r.Facts, func(f Fact) bool { return f.Count == 0 })
	r.Lines = slices.DeleteFunc(r.Lines, func(l Line) bool { return !happened[l.Place] })
	r.Chains = slices.DeleteFunc(r.Chains, func(c Chain) bool { return c.Library && c.Count < 0.01 })
}

// AlignSites renames the call sites of r to match those of other, if both are traces of format 1. In that
// format, a helper with one caller is itself the call site, but with several callers each caller is. So adding
// a caller can rename a site. Later formats always name the nearest function, and are left unchanged.
func (r *Record) AlignSites(other *Record) {
	if len(r.Chains) == 0 || !other.IsTrace() || r.HasUnits() || other.HasUnits() {
		return
	}
	type work struct{ function, event string }
	sites, passed := make(map[work]bool), make(map[work]bool)
	for _, f := range other.Facts {
		sites[work{f.Site, f.Event}] = true
	}
	for _, c := range other.Chains {
		for _, frame := range c.Frames {
			function, _, _ := strings.Cut(frame, " ")
			passed[work{function, c.Event}] = true
		}
	}
	renamed := make(map[Call]Call)
	r.Chains = slices.Clone(r.Chains)
	for i, c := range r.Chains {
		at := slices.Index(c.Frames, c.Site+" "+c.Line)
		if c.Library || sites[work{c.Site, c.Event}] || at < 0 {
			continue
		}
		var frames []string
		if len(other.Chains) == 0 { // a lock file, which knows no callers
			frames = c.Frames[:at]
		} else if passed[work{c.Site, c.Event}] {
			frames = c.Frames[at+1:]
		}
		for _, frame := range frames {
			if function, line, _ := strings.Cut(frame, " "); sites[work{function, c.Event}] {
				if len(other.Chains) == 0 {
					line = c.Line // tells more
				}
				r.Chains[i].Site, r.Chains[i].Line = function, line
				renamed[Call{c.Site, c.Line}] = Call{function, line}
				break
			}
		}
	}
	if len(renamed) == 0 {
		return
	}
	r.countChains()
	r.Findings = slices.Clone(r.Findings)
	for i := range r.Findings {
		for _, call := range []*Call{&r.Findings[i].At, &r.Findings[i].Other} {
			if name, ok := renamed[*call]; ok {
				*call = name
			}
		}
	}
}
