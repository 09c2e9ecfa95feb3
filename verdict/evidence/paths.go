package evidence

import (
	"maps"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// A series is one scenario (a benchmark) on one path (a variant of the code).

// BaselinePath is the path that reproduces another implementation of the relay, whose results were published as a CSV.
// That CSV has no path column, so its own series have an empty path.
const BaselinePath = "baseline"

// PathsAlignedNote is the note for a [Pair] whose field Foreign is set.
const PathsAlignedNote = "rows without a path are compared with path " + BaselinePath

// alignPaths renames the series of before so that a series without a path on one side is paired with
// [BaselinePath] on the other. It also returns the set of the new names.
func alignPaths(before, after verdict.Record) (verdict.Record, map[verdict.Series]bool) {
	inBefore, inAfter := setOf(before.Series()), setOf(after.Series())
	newNames := make(map[verdict.Series]verdict.Series)
	renamed := make(map[verdict.Series]bool)
	counterpart := map[string]string{"": BaselinePath, BaselinePath: ""}
	for s := range inBefore {
		path, ok := counterpart[s.Path]
		newName := verdict.Series{Scenario: s.Scenario, Path: path}
		if ok && !inAfter[s] && inAfter[newName] && !inBefore[newName] {
			newNames[s] = newName
			renamed[newName] = true
		}
	}
	return before.Renamed(newNames), renamed
}

// StandsForBaseline reports whether s is treated as if it had the path [BaselinePath], so that the limits that a budget
// file sets for that path apply to s. That holds if s is from a CSV without paths, and x has no series with
// BaselinePath for the scenario of s. x is the index of a record that [Check] has returned.
func StandsForBaseline(x *verdict.Index, s verdict.Series) bool {
	isPathless := s.Path == "" && FormatOf(x.Of(s).Runs[0]) == format.CSV
	return isPathless && !x.Has(verdict.Series{Scenario: s.Scenario, Path: BaselinePath})
}

// IsSelection reports whether part has the series that remain when whole is filtered by the scenarios and the paths
// that occur in part. It is false if a series was renamed, or if part lacks one of the remaining series.
func IsSelection(part, whole verdict.Record) bool {
	part, _ = alignPaths(part, whole)
	inPart := setOf(part.Series())
	scenarios, paths := make(map[string]bool), make(map[string]bool)
	for s := range inPart {
		scenarios[s.Scenario], paths[s.Path] = true, true
	}
	chosen := slices.DeleteFunc(whole.Series(), func(s verdict.Series) bool { return !scenarios[s.Scenario] || !paths[s.Path] })
	return maps.Equal(inPart, setOf(chosen))
}

func setOf[T comparable](all []T) map[T]bool {
	set := make(map[T]bool, len(all))
	for _, s := range all {
		set[s] = true
	}
	return set
}
