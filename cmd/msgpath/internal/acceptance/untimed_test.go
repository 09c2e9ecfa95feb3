package acceptance

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/verdict"
)

func TestUntimedRunsFindASharedWrite(t *testing.T) {
	o := untimedOptions()
	o.Scenarios, o.Paths = []string{bench.Macro}, []string{"zerocopy"}
	o.Extra = func(_ string, _ counters.Set, wire []byte) { wire[len(wire)/2] ^= 1 }
	valid := &verdict.Record{Runs: []verdict.Run{{}}}
	invalid := &verdict.Record{Runs: []verdict.Run{{Unusable: "a message was lost"}}}
	crashed := &verdict.Record{Runs: []verdict.Run{{Unusable: "worker process: exit status 2"}}}
	expect(t, checkUntimedRuns(t.Context(), o, valid), verdict.CriterionFail, "modified by consumer bench.")
	expect(t, checkUntimedRuns(t.Context(), o, invalid), verdict.CriterionFail, "modified by consumer bench.")
	expect(t, checkUntimedRuns(t.Context(), o, crashed), verdict.CriterionNotRun, "crashed")

	// Now the untimed runs fail for a reason other than a write: their archive cannot be opened.
	o.Extra = nil
	o.Archive = "sqlite:" + filepath.Join(t.TempDir(), "missing", "archive.db")
	expect(t, checkUntimedRuns(t.Context(), o, valid), verdict.CriterionFail, "archive.db")
	expect(t, checkUntimedRuns(t.Context(), o, invalid), verdict.CriterionNotRun, "is invalid too")
}

// withScaledCounts returns a copy of r in which scale has changed the count and the bytes of each event of series.
func withScaledCounts(r verdict.Record, series verdict.Series, scale func(float64) float64) *verdict.Record {
	r.Facts = slices.Clone(r.Facts)
	for i, f := range r.Facts {
		if f.Series == series {
			r.Facts[i].Count, r.Facts[i].Bytes = scale(f.Count), scale(f.Bytes)
		}
	}
	return &r
}

func double(x float64) float64 { return 2 * x }

func halve(x float64) float64 { return x / 2 }

// The real untimed runs are changed in one series at a time, so a series that is added to the lock is tested too.
func TestUntimedRunsCoverEverySeriesOfTheLock(t *testing.T) {
	if !counters.Enabled {
		t.Skip("this build does not count")
	}
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil || len(lock.Series()) == 0 {
		t.Fatalf("the lock has %d series, %v", len(lock.Series()), err)
	}
	untimed, err := bench.Run(t.Context(), untimedOptions())
	if err != nil {
		t.Fatal(err)
	}
	timed := untimed.Only(func(s verdict.Series, _ int) bool { return s == microBaseline })
	expect(t, judgeUntimedRuns(&untimed, &timed, lock), verdict.CriterionPass, "no count exceeds")

	for _, series := range lock.Series() {
		t.Run(series.Name(), func(t *testing.T) {
			rise := withScaledCounts(untimed, series, double)
			expect(t, judgeUntimedRuns(rise, &timed, lock), verdict.CriterionFail, series.Path)

			saving := withScaledCounts(untimed, series, halve)
			expect(t, judgeUntimedRuns(saving, &timed, lock), verdict.CriterionPass, "no count exceeds")

			without := untimed.Only(func(s verdict.Series, _ int) bool { return s != series })
			expect(t, judgeUntimedRuns(&without, &timed, lock), verdict.CriterionFail, series.Path)
		})
	}

	t.Run("a rise that the timed runs have too", func(t *testing.T) {
		untimedRise := withScaledCounts(untimed, microBaseline, double)
		timedRise := withScaledCounts(timed, microBaseline, double)
		expect(t, judgeUntimedRuns(untimedRise, timedRise, lock), verdict.CriterionNotRun, "have failed already")
	})
	t.Run("a rise beside a removed call site", func(t *testing.T) {
		earlier := lock
		earlier.Sites = append(slices.Clone(lock.Sites), "relay.removed")
		expect(t, judgeUntimedRuns(&untimed, &timed, earlier), verdict.CriterionPass, "no count exceeds")
		rise := withScaledCounts(untimed, macroBaseline, double)
		expect(t, judgeUntimedRuns(rise, &timed, earlier), verdict.CriterionFail, " more")
	})
	t.Run("no counts", func(t *testing.T) {
		uncounted := untimed
		uncounted.Facts = nil
		expect(t, judgeUntimedRuns(&uncounted, &timed, lock), verdict.CriterionNotRun, "cannot be compared")
	})
}
