package alias

import (
	"cmp"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// A use is an access to invalid bytes, or a return of them.
type use struct {
	verdict.AliasUse
	copy     *removedCopy // whose bytes they are, or nil
	isReturn bool
	isByTest bool // a test has reused the input of the removed copy
}

// usesOf returns the uses of a run that concern the module's code.
func (x *examination) usesOf(b *build, r run) (uses []use) {
	for _, e := range r.events {
		if e.kind != invalid || b.isReleasedByTest(e) && x.copyOf(e) == nil {
			continue
		}
		frames := b.ownFrames(slices.Concat(e.made, e.ended, e.used))
		if !slices.ContainsFunc(frames, func(f frame) bool { return !isTestFile(f.file) }) {
			continue
		}
		u := use{copy: x.copyOf(e), isReturn: e.isReturn, isByTest: b.isReleasedByTest(e), AliasUse: verdict.AliasUse{
			Kind:     string(e.loan),
			After:    string(e.ending),
			Lent:     b.placeOf(e.made),
			Released: b.placeOf(e.ended),
			Used:     b.placeOf(e.used),
		}}
		isNew := func(f frame) bool { return x.change.IsNewLine(f.file, b.textOf(f)) }
		if u.copy != nil {
			u.Lent, u.Changed = u.copy.line, u.copy.line
		} else if i := slices.IndexFunc(frames, isNew); i >= 0 {
			u.Changed = b.placeOf(frames[i:])
		}
		u.ID = useID(cmp.Or(u.Changed, u.Lent))
		if !slices.Contains(uses, u) {
			uses = append(uses, u)
		}
	}
	return uses
}

// useID returns the name by which the settings accept the uses that blame a line.
func useID(culprit verdict.CodeLine) string { return "alias " + culprit.Function }

// isReleasedByTest reports whether a test has reused or released the memory that it passed to a
// function, and then looked at a result that shares it. Tests of a deliberate alias do that.
func (s sources) isReleasedByTest(e event) bool {
	release := s.ownFrames(e.ended)
	return e.isInput && (e.ending == evidence.EndChanged || len(release) > 0 && isTestFile(release[0].file))
}

// reportable leaves out the returns that repeat another use: an access to the same loan, or any use of
// a removed copy with the same release.
func reportable(uses []use) (kept []verdict.AliasUse) {
	for _, u := range uses {
		saysMore := func(other use) bool {
			isAccess := !other.isReturn && !other.Sporadic && other.Lent == u.Lent && other.Changed == u.Changed
			return other.Released == u.Released && (isAccess || u.copy == nil && other.copy != nil)
		}
		if !u.isReturn || !slices.ContainsFunc(uses, saysMore) {
			kept = append(kept, u.AliasUse)
		}
	}
	return kept
}
