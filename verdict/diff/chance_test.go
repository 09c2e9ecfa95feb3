package diff_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// repeats returns runs of a benchmark. A stack is a line's text and its caller's, and has a digit
// for its events per message in each run.
func repeats(event string, stacks map[string]string) (r verdict.Record) {
	series := verdict.Series{Scenario: "shop", Path: "Handle"}
	source := verdict.Source{Texts: make(map[string]string), Fingerprints: map[string]string{"shop.go": ""}}
	var lines []string
	for stack := range stacks {
		lines = append(lines, strings.Fields(stack)...)
	}
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	at := func(text string) string { return fmt.Sprint("shop.go:", slices.Index(lines, text)+1) }
	for _, text := range lines {
		source.Texts[at(text)] = text
		source.Fingerprints["shop.go"] += fmt.Sprintf("%-4.4s", text)
	}
	for stack, counts := range stacks {
		line, caller, _ := strings.Cut(stack, " ")
		for i, digit := range counts {
			place, n := verdict.Place{Series: series, Node: "-", Site: "shop.handle", Event: event}, float64(digit-'0')
			if i == len(r.Runs) {
				r.Runs = append(r.Runs, verdict.Run{
					Series: series, Number: i + 1, Messages: 1000, Traced: true, Unit: verdict.UnitIteration, Source: source,
					Counted: []string{"copy", "alloc"}, Nodes: []verdict.Node{{Name: "-", Role: verdict.RoleAll, Delivered: 1000}},
				})
				r.Facts = append(r.Facts, verdict.Fact{Place: place, Run: i + 1})
			}
			f := &r.Facts[i]
			f.Count, f.Steady, f.Bytes, f.SteadyBytes = f.Count+n, f.Steady+n, f.Bytes+100*n, f.SteadyBytes+100*n
			r.Chains = append(r.Chains, verdict.Chain{
				Place: place, Run: i + 1, Line: at(line), Count: n, Steady: n, Bytes: 100 * n, SteadyBytes: 100 * n,
				Frames: []string{"shop.handle " + at(line), "shop.serve " + at(caller)},
			})
		}
	}
	return r
}

// TestChance: of repeated runs, only what all of them show is a change.
func TestChance(t *testing.T) {
	type stacks = map[string]string
	for name, tt := range map[string]struct {
		before, after stacks
		verdict, line string
	}{
		"a race":                        {stacks{"log run": "223"}, stacks{"log run": "333"}, "SAME", ""},
		"a race the other way":          {stacks{"log run": "333"}, stacks{"log run": "232"}, "SAME", ""},
		"ranges that barely part":       {stacks{"log run": "131"}, stacks{"log run": "464"}, "SAME", ""},
		"a race in an edited line":      {stacks{"log run": "223"}, stacks{"warn run": "333"}, "SAME", ""},
		"a new line in some runs":       {stacks{"log run": "111"}, stacks{"log run": "111", "box run": "101"}, "SAME", ""},
		"a new line beside a race":      {stacks{"log run": "525"}, stacks{"log run": "252", "box run": "111"}, "WORSE", "box"},
		"a new caller of a race":        {stacks{"log run": "525"}, stacks{"log run": "252", "log also": "111"}, "WORSE", "also"},
		"a new line whose callers race": {stacks{"log run": "111"}, stacks{"log run": "111", "box run": "101", "box also": "010"}, "WORSE", "box"},
		"a race that doubles":           {stacks{"log run": "232"}, stacks{"log run": "565"}, "WORSE", "log"},
		"a line removed beside a race":  {stacks{"log run": "252", "box run": "111"}, stacks{"log run": "525"}, "BETTER", "box"},
	} {
		for _, event := range []string{"alloc", "copy"} {
			r := diff.Review(repeats(event, tt.before), repeats(event, tt.after), diff.Options{StrictAllocs: true})
			var named []string
			for _, cause := range r.Causes {
				for _, line := range cause.Lines {
					named = append(named, cause.Source[line])
				}
			}
			if r.Verdict != tt.verdict || strings.Join(named, " ") != tt.line {
				t.Errorf("%s, %s: got %s at %q, want %s at %q: %+v", name, event, r.Verdict, named, tt.verdict, tt.line, r)
			}
		}
	}

	// A caveat names a series once, also if its runs alternate with another's.
	var alternating verdict.Record
	for _, path := range []string{"A", "B", "A", "B"} {
		run := repeats("alloc", stacks{"log run": "1"}).Runs[0]
		run.Path, run.Messages, run.Nodes[0].Delivered = path, 10, 10
		alternating.Append(verdict.Record{Runs: []verdict.Run{run}})
	}
	if notes := diff.Compare(alternating, alternating, diff.Options{}).Notes; !strings.HasSuffix(notes[0], "longer run: shop A, shop B") {
		t.Errorf("the notes are %q", notes)
	}

	// Compare still fails a copy that one run shows.
	for event, want := range map[string]int{"alloc": verdict.ExitOK, "copy": verdict.ExitFailed} {
		if r := diff.Compare(repeats(event, stacks{"log run": "222"}), repeats(event, stacks{"log run": "232"}), diff.Options{StrictAllocs: true}); r.Exit != want {
			t.Errorf("Compare, %s: exit code %d, want %d: %+v", event, r.Exit, want, r)
		}
	}
}
