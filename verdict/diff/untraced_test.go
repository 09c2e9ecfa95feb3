package diff_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// unseenByBenchmem returns a record whose traces allocate at stacks, while its untraced -benchmem runs
// allocate nothing.
func unseenByBenchmem(stacks map[string]string) verdict.Record {
	r := traceRuns("alloc", stacks)
	r.Samples = evidence.UntracedSamples(r.Runs[0].Series, make([]rule.Amount, rule.RunsPerSide))
	return r
}

func TestBenchmemExcusesOnlyOldLines(t *testing.T) {
	before := unseenByBenchmem(map[string]string{"get run": "00000"})
	for name, tt := range map[string]struct {
		after map[string]string
		exit  int
		says  string
	}{
		"an old line":          {map[string]string{"get run": "11111"}, 0, "not with -benchmem, as when a longer queue fills: shop.go:1"},
		"an old line moves":    {map[string]string{"add run": "00000", "get run": "11111"}, 0, "fills: shop.go:2"},
		"an edited line":       {map[string]string{"new run": "11111"}, 1, "WORSE: shop.go:1 allocates"},
		"a new call":           {map[string]string{"get run": "00000", "get send": "11111"}, 1, "WORSE: shop.go:3 allocates"},
		"an old and a new one": {map[string]string{"get run": "11111", "new run": "11111"}, 1, "WORSE: shop.go:2 allocates"},
	} {
		r := diff.Review(before, unseenByBenchmem(tt.after), diff.Options{StrictAllocs: true})
		text := strings.Join(strings.Fields(textOf(t, diff.WriteText, r)), " ")
		if r.Exit != tt.exit || !strings.Contains(text, tt.says) {
			t.Errorf("%s: want exit code %d and %q, got %d and %s", name, tt.exit, tt.says, r.Exit, text)
		}
	}
}

func TestBenchmemLeavesAnAdvisoryRiseOnANewLine(t *testing.T) {
	before := unseenByBenchmem(map[string]string{"get run": "00000"})
	after := unseenByBenchmem(map[string]string{"new run": "11111"})
	if r := diff.Review(before, after, diff.Options{}); r.Verdict != "COSTLIER" {
		t.Errorf("got %s", textOf(t, diff.WriteText, r))
	}
}

func TestBenchmemShowsTheSavingOfANewPool(t *testing.T) {
	before := traceRuns("alloc", map[string]string{"get run": "11111"})
	before.Samples = evidence.UntracedSamples(before.Runs[0].Series, slices.Repeat([]rule.Amount{{Count: 1, Bytes: 1024}}, rule.RunsPerSide))
	after := unseenByBenchmem(map[string]string{"new run": "22222"})
	if r := diff.Review(before, after, diff.Options{StrictAllocs: true}); r.Exit != 0 {
		t.Errorf("got %s", textOf(t, diff.WriteText, r))
	}
}

// The old code fills a ring buffer during timed set-up, and the new code allocates once per message instead. -benchmem
// shows a saving, but the comparison must still fail.
func TestSavingInSetUpExcusesNoNewLine(t *testing.T) {
	before := traceRuns("alloc", map[string]string{"get run": "00000"})
	before.Samples = evidence.UntracedSamples(before.Runs[0].Series, slices.Repeat([]rule.Amount{{Count: 3, Bytes: 300}}, rule.RunsPerSide))
	after := traceRuns("alloc", map[string]string{"new run": "11111"})
	after.Samples = evidence.UntracedSamples(after.Runs[0].Series, slices.Repeat([]rule.Amount{{Count: 1, Bytes: 100}}, rule.RunsPerSide))
	if r := diff.Review(before, after, diff.Options{StrictAllocs: true}); r.Verdict != "WORSE" {
		t.Errorf("got %s", textOf(t, diff.WriteText, r))
	}
}
