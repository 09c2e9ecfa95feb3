package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/text/abridge"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// readBuiltInLock returns the embedded msgpath.lock.
func readBuiltInLock() (verdict.Record, error) {
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil {
		return lock, fmt.Errorf("msgpath.lock: %w\nTo write it again, also after a merge conflict, run make lock", err)
	}
	return lock, nil
}

// onlySeriesOf returns the part of lock whose series run has.
func onlySeriesOf(run, lock verdict.Record) verdict.Record {
	ran := run.Series()
	return lock.Only(func(s verdict.Series, _ int) bool { return slices.Contains(ran, s) })
}

// compareWithLock compares the series that both lock and run have. If whole is set, any other series of either fails
// the comparison. diff.Compare would only note a new series, or the absence of all routes. An invalid run excuses
// missing series, because the benchmark stops there.
func compareWithLock(lock, run verdict.Record, whole bool, o diff.Options) diff.Result {
	result := diff.Compare(onlySeriesOf(run, lock), run, o)
	if run.FirstInvalidRun() != nil || !whole {
		return result
	}
	if names := namesOfSeriesOnlyIn(lock, run); names != "" {
		result = withProblem(result, outcome.MissingRows, "no longer measured: "+names)
	}
	if names := namesOfSeriesOnlyIn(run, lock); names != "" {
		result = withProblem(result, outcome.MissingRows, "msgpath.lock has no counts of "+names)
	}
	return result
}

// namesOfSeriesOnlyIn lists the series that r has and other lacks. It returns "" if there are none.
func namesOfSeriesOnlyIn(r, other verdict.Record) string {
	var names []string
	known := other.Series()
	for _, s := range r.Series() {
		if !slices.Contains(known, s) {
			names = append(names, s.Name())
		}
	}
	return strings.Join(abridge.List(names, "%d more"), ", ")
}
