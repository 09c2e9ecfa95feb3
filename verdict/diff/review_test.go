package diff_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

func TestReview(t *testing.T) {
	// copies returns a lock file in which benchmark A copies each message counts[0] times, B counts[1], and so on.
	copies := func(counts ...int) verdict.Record {
		if len(counts) == 0 {
			return verdict.Record{}
		}
		text := "# Counts and bytes per message by scenario, path, node, site and event. Written by: msgpath lock\n"
		for i, n := range counts {
			text += fmt.Sprintf("# run: shop %c iteration =1000 %d decode copy\nshop %[1]c - shop.handle copy %[2]d.000 %[2]d000.000 %[2]d.000\n", 'A'+i, n)
		}
		r, err := verdict.Read([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	uncounted, invalid, otherSettings := copies(2), copies(2, 1), copies(2)
	uncounted.Runs[0].Counted, uncounted.Facts = []string{"decode"}, nil
	invalid.Runs[1].Unusable = "the benchmark failed"
	otherSettings.Settings[verdict.SettingMinBytes] = "1 B"
	withDecode := func(counts int) verdict.Record {
		r := copies(counts)
		decode := r.Facts[0]
		decode.Event, decode.Count, decode.Steady, decode.Bytes = "decode", 1, 1, 1000
		r.Facts = append(r.Facts, decode)
		return r
	}
	for _, tt := range []struct {
		name                    string
		before, after, accepted verdict.Record
		exit                    int
		verdict                 string
	}{
		{"no change", copies(1), copies(1), copies(5), 0, "SAME"},
		{"a fall", copies(2), copies(1), copies(), 0, "BETTER"},
		{"a rise", copies(1), copies(2), copies(), 1, "WORSE"},
		{"an accepted rise", copies(1), copies(2), copies(2), 0, "COSTLIER"},
		{"less is accepted", copies(1), copies(3), copies(2), 1, "WORSE"},
		{"more is accepted", copies(1), copies(2), copies(3), 1, "WORSE"},
		{"another count exceeds the acceptance", withDecode(1), withDecode(2), copies(2), 1, "WORSE"},
		{"accepted in one of two benchmarks", copies(1, 1), copies(2, 2), copies(2), 1, "WORSE"},
		{"the acceptance does not count the event", copies(1), copies(2), uncounted, 1, "WORSE"},
		{"the acceptance has other settings", copies(1), copies(2), otherSettings, 1, "WORSE"},
		{"beside a vanished benchmark", copies(1, 1), copies(2), copies(2), 1, "WORSE"},
		{"beside an invalid run", copies(1, 1), invalid, copies(2), 3, "UNUSABLE"},
		{"all have vanished", copies(1), copies(), copies(), 1, "WORSE"},
		{"all are new", copies(), copies(1), copies(1), 4, "NOTHING COMPARED"},
	} {
		r := diff.Review(tt.before, tt.after, diff.Options{}, diff.Acceptance{Counts: tt.accepted, Reason: "it is wanted"})
		if r.Exit != tt.exit || r.Verdict != tt.verdict {
			t.Errorf("%s: got %d, %s, want %d, %s: %+v", tt.name, r.Exit, r.Verdict, tt.exit, tt.verdict, r)
		}
		if tt.verdict == "COSTLIER" && !slices.Contains(r.Notes, "accepted, because it is wanted: shop A") {
			t.Errorf("%s: the notes are %q", tt.name, r.Notes)
		}
	}
}

func TestJoin(t *testing.T) {
	same := diff.Result{Verdict: "SAME", Equal: 1, Counted: []string{"copies"}}
	problem := func(exit int) diff.Result {
		return diff.Result{Problems: []diff.Problem{{Exit: exit, Sentence: "why"}}}
	}
	for _, tt := range []struct {
		results []diff.Result
		exit    int
		verdict string
	}{
		{[]diff.Result{same, {Notes: []string{"it holds"}}}, 0, "SAME"},
		{[]diff.Result{same, {Rises: []string{"time rose"}}}, 0, "COSTLIER"},
		{[]diff.Result{{Exit: 1, Causes: []diff.Cause{{Sentence: "a copy"}}}, same}, 1, "WORSE"},
		{[]diff.Result{same, problem(1), problem(3)}, 3, "UNUSABLE"},
		{nil, 4, "NOTHING COMPARED"},
	} {
		if r := diff.Join(tt.results...); r.Exit != tt.exit || r.Verdict != tt.verdict {
			t.Errorf("%+v: got %d, %s, want %d, %s", tt.results, r.Exit, r.Verdict, tt.exit, tt.verdict)
		}
	}
}
