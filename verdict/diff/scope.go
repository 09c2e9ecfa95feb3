package diff

import (
	"path"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/base/lists"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// A Scope is the code that a change has edited. A comparison that has a Scope writes shorter notes, without details
// about what is the same before and after the change. A Scope never alters a verdict.
type Scope struct {
	Functions []string  // the edited functions, written as "F", "T.M" or "(*T).M"
	Upgrades  []Upgrade // a cause's sentence names the upgrades that are in its call stacks
}

// An Upgrade is a dependency whose version a change has altered.
type Upgrade struct {
	Module        string
	Before, After string // versions
}

// includes reports whether a call site, such as relay.(*Topic).validate, may be an edited function. It does not tell
// packages apart, which at worst makes a note longer. A nil Scope includes every site.
func (s *Scope) includes(site string) bool {
	site = strings.ReplaceAll(site, "[...]", "")
	return s == nil || slices.ContainsFunc(s.Functions, func(name string) bool { return strings.HasSuffix(site, "."+name) })
}

// firstEdited returns the first function in frames that is in the traced program's own modules and that the change has
// edited, or "".
func (s *Scope) firstEdited(frames []string, source verdict.Source) string {
	if s == nil {
		return ""
	}
	for _, frame := range frames {
		function, line, _ := strings.Cut(frame, " ")
		if _, isOwn := source.Texts[line]; isOwn && s.includes(function) {
			return function
		}
	}
	return ""
}

// noteTraceLimitations adds notes on what the traces before and after the change do not cover.
//
// With a scope, the notes on code that both traces leave out (Record.Untraced) are shorter: they name the code without
// the reason. If that code is in a benchmark's own packages, it gets no note at all, because its copies and allocations
// are still traced, and Result.Headline says so if no decode was counted.
func (c *comparison) noteTraceLimitations(scope *Scope) {
	before, after := *c.Before.Record, *c.After.Record
	if scope != nil {
		for _, what := range after.Untraced {
			subject, _, _ := strings.Cut(what, " ")
			isOwn := slices.ContainsFunc(after.Runs, func(run verdict.Run) bool { return areNested(run.Package, packageOf(subject)) })
			if slices.Contains(before.Untraced, what) && !isOwn {
				c.note("not counted as a codec or hash, and msgpath trace says why", subject)
			}
		}
		after.Untraced = lists.Except(after.Untraced, before.Untraced)
		before.Untraced = nil
	}
	for _, note := range unique(slices.Concat(evidence.Caveats(before), evidence.Caveats(after))) {
		c.note(note, "")
	}
}

// packageOf returns the import path in subject, the first word of an entry of Record.Untraced. That word names a
// package, or an event and its function:
//
//	example.org/lz4
//	compress=example.org/lz4.CompressBlock
//	compress=example.org/lz4.(*Writer).Write
func packageOf(subject string) string {
	_, function, isEvent := strings.Cut(subject, "=")
	if !isEvent {
		return subject
	}
	if pkg, _, isMethod := strings.Cut(function, ".("); isMethod {
		return pkg
	}
	return strings.TrimSuffix(function, path.Ext(function))
}

// areNested reports whether two import paths are equal, or one is below the other.
func areNested(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// addUpgrades gives each cause the changed dependencies that are in its call stacks.
func (c *comparison) addUpgrades(causes []Cause, scope *Scope) {
	if scope == nil {
		return
	}
	for i := range causes {
		cause := &causes[i]
		chains := c.After.Chains
		if cause.Better {
			chains = c.Before.Chains
		}
		for _, u := range scope.Upgrades {
			isThroughUpgrade := func(chain verdict.Chain) bool { return cause.includesChain(chain) && u.isIn(chain) }
			if slices.ContainsFunc(chains, isThroughUpgrade) {
				cause.upgrades = append(cause.upgrades, u)
				cause.updateSentence()
			}
		}
	}
}

// includesChain reports whether the work of chain belongs to c.
func (c Cause) includesChain(chain verdict.Chain) bool {
	isAtLine := len(c.Lines) == 0 || slices.Contains(c.Lines, chain.Line)
	return isAtLine && slices.ContainsFunc(c.Places, func(p Change) bool { return p.Series == chain.Series && p.Event == chain.Event })
}

func (u Upgrade) isIn(chain verdict.Chain) bool {
	return slices.ContainsFunc(chain.Frames, func(frame string) bool { return strings.Contains(frame, " "+u.Module+"/") })
}
