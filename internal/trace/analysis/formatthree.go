package analysis

import (
	"maps"
	"slices"
)

// Trace format 4 counts more events than format 3, and that changes other figures too: an old event may become a part
// of a new one, and new events may change the inferred message size, on which Chain.Steady depends. So subtracting
// the new events would not make a run comparable with one of an earlier format. Instead the file is analyzed again,
// without what format 3 lacked.

// addFormatThree sets [Run.FormatThree] of the runs that have reached code which only format 4 counts. It alters f,
// so f must not be used afterwards.
func (f *file) addFormatThree(t *Trace) {
	if !f.hasFormat4Work() {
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
		if r := &t.Runs[i]; !slices.EqualFunc(r.Chains, old.Chains, isSameWork) {
			r.FormatThree = &old
		}
	}
}

// hasFormat4Work reports whether the file has an event that format 3 did not count, or any work inside such an event.
func (f *file) hasFormat4Work() bool {
	for _, s := range f.stacks {
		if s.variant != "" {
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

func isSameWork(a, b Chain) bool {
	return a.Event == b.Event && a.total() == b.total() && a.Frames[a.Site] == b.Frames[b.Site]
}
