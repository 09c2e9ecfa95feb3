package diff

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
)

// A Scope is the code that a change has edited. With it, the notes of a comparison leave out the
// details of what is the same before and after the change. It never alters a verdict.
type Scope struct {
	Functions []string // as "F", "T.M" or "(*T).M"
}

// has reports whether a call site, such as relay.(*Topic).validate, may be an edited function. It
// does not tell packages apart, which at worst makes a note longer. A nil Scope has every site.
func (s *Scope) has(site string) bool {
	site = strings.ReplaceAll(site, "[...]", "")
	return s == nil || slices.ContainsFunc(s.Functions, func(name string) bool { return strings.HasSuffix(site, "."+name) })
}

// reportCaveats notes what a verdict on the traces of either side does not establish. Within a scope,
// code that was not traced before the change either is only named.
func (c *comparison) reportCaveats(scope *Scope) {
	before, after := *c.Before.Record, *c.After.Record
	if scope != nil {
		for _, what := range after.Untraced {
			if slices.Contains(before.Untraced, what) {
				subject, _, _ := strings.Cut(what, " ")
				c.note("not traced, and msgpath trace says why", subject)
			}
		}
		before.Untraced, after.Untraced = nil, without(after.Untraced, before.Untraced)
	}
	for _, note := range unique(slices.Concat(evidence.Caveats(before), evidence.Caveats(after))) {
		c.note(note, "")
	}
}
