package analysis

import (
	"maps"
	"slices"
)

// Trace format 4 counts more events than format 3, and the extra events change other figures too. An event that
// format 3 counted may turn out to be a step of an extra event, and then no longer counts. The extra events may also
// change the inferred message size, on which Chain.Steady depends. So subtracting them would not make a run comparable
// with one of an earlier format. Instead the file is analyzed a second time, counting only what format 3 counted.

// addFormatThree sets [Run.FormatThree] of each run in t whose call stacks or totals would be different in format 3.
// It alters f, so f must not be used afterwards.
func (f *file) addFormatThree(t *Trace) {
	if !f.hasFormat4Events() {
		return
	}
	f.asFormat3 = true
	maps.DeleteFunc(f.notes.roles, func(key [2]string, _ string) bool { return f.notes.rolesSinceFormat4[key] })
	maps.DeleteFunc(f.notes.generated, func(name string, _ bool) bool { return f.notes.generatedSinceFormat4[name] })
	for _, s := range f.stacks {
		s.chain = nil
		s.isExcluded = false
	}
	for i, old := range f.analyze().Runs {
		if r := &t.Runs[i]; !slices.EqualFunc(r.Chains, old.Chains, haveSameEventSiteAndTotals) {
			r.FormatThree = &old
		}
	}
}

// hasFormat4Events reports whether the file has an event that formats 3 and 4 count differently, or a call stack that
// passes through a function that only format 4 counts.
func (f *file) hasFormat4Events() bool {
	for _, s := range f.stacks {
		if s.formatVariant != "" {
			return true
		}
	}
	for _, calls := range f.calls {
		for _, c := range calls {
			isSinceFormat4 := func(kind string) bool {
				return f.notes.rolesSinceFormat4[[2]string{kind, plainSymbol(c.frame)}]
			}
			if slices.ContainsFunc(Events, isSinceFormat4) {
				return true
			}
		}
	}
	return false
}

func haveSameEventSiteAndTotals(a, b Chain) bool {
	return a.Event == b.Event && a.total() == b.total() && a.Frames[a.Site] == b.Frames[b.Site]
}
