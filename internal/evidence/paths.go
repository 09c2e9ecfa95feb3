package evidence

import (
	"maps"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// BaselinePath is the path (variant of the code) that reproduces the relay of the published CSV. That CSV has no
// path column.
const BaselinePath = "baseline"

// PathsAligned is the note for a [Pair] whose field Foreign is set.
const PathsAligned = "rows without a path are compared with path " + BaselinePath

// alignPaths renames the series of before so that a series without a path on one side is paired with
// [BaselinePath] on the other. It also returns the set of the new names.
func alignPaths(before, after verdict.Record) (verdict.Record, map[verdict.Series]bool) {
	inBefore, inAfter := setOf(before.Series()), setOf(after.Series())
	newNames := make(map[verdict.Series]verdict.Series)
	renamed := make(map[verdict.Series]bool)
	counterpart := map[string]string{"": BaselinePath, BaselinePath: ""}
	for s := range inBefore {
		path, ok := counterpart[s.Path]
		to := verdict.Series{Scenario: s.Scenario, Path: path}
		if ok && !inAfter[s] && inAfter[to] && !inBefore[to] {
			newNames[s] = to
			renamed[to] = true
		}
	}
	return before.Renamed(newNames), renamed
}

// StandsForBaseline reports whether a limit on [BaselinePath] applies to s, because s is from
// a CSV without paths. x is the index of a record that [Check] has returned.
func StandsForBaseline(x *verdict.Index, s verdict.Series) bool {
	isPathless := s.Path == "" && FormatOf(x.Of(s).Runs[0]) == format.CSV
	return isPathless && !x.Has(verdict.Series{Scenario: s.Scenario, Path: BaselinePath})
}

// IsSelection reports whether part is what remains of whole after choosing some scenarios and
// some paths. It is not if a series was renamed, or one of the chosen combinations is missing.
func IsSelection(part, whole verdict.Record) bool {
	part, _ = alignPaths(part, whole)
	ran := setOf(part.Series())
	scenarios, paths := make(map[string]bool), make(map[string]bool)
	for s := range ran {
		scenarios[s.Scenario], paths[s.Path] = true, true
	}
	chosen := slices.DeleteFunc(whole.Series(), func(s verdict.Series) bool { return !scenarios[s.Scenario] || !paths[s.Path] })
	return maps.Equal(ran, setOf(chosen))
}

func setOf[T comparable](all []T) map[T]bool {
	set := make(map[T]bool, len(all))
	for _, s := range all {
		set[s] = true
	}
	return set
}
