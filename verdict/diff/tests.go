package diff

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// WithTests adds a cause to r.Advice for an event, such as a decode, that unit tests do more or less often after the
// change. The caller must have established that the difference is not noise; WithTests finds its source lines.
//
// before and after hold repeated runs of the tests. Their Chains must all be of that one event, and count totals rather
// than events per message. where describes the tests, such as "the 41 tests of ./wire".
//
// WithTests leaves out the lines at which r already shows the difference, and never changes the exit code.
func WithTests(r Result, where string, before, after verdict.Record) Result {
	totalBefore, totalAfter := testTotalOf(before), testTotalOf(after)
	delta := totalAfter.mean - totalBefore.mean
	if delta == 0 {
		return r
	}
	higher := totalAfter
	if delta < 0 {
		higher = totalBefore
	}
	first := higher.chains[0]
	total := Change{
		Place:  verdict.Place{Series: first.Series, Node: "-", Site: "-", Event: first.Event},
		Before: totalBefore.mean, After: totalAfter.mean, Runs: len(after.Runs), Of: len(after.Runs),
	}
	cause := Cause{Better: delta < 0, Places: []Change{total}, Source: make(map[string]string)}
	for _, p := range largestParts(partsByLine(totalBefore.stacks, totalAfter.stacks, rule.ByCount, delta), delta) {
		line := p.lines[0]
		if r.hasChangeAt(total.kind(), line, cause.Better) {
			continue
		}
		cause.Sites = unique(append(cause.Sites, p.site))
		cause.Lines = append(cause.Lines, line)
		if text, isOwn := higher.source.Texts[line]; isOwn {
			cause.Source[line] = text
		}
	}
	if len(cause.Lines) == 0 {
		return r
	}

	beforeText, afterText := totalBefore.String()+" times", totalAfter.String()
	if totalBefore.mean == 1 && !totalBefore.varies {
		beforeText, afterText = "once", afterText+" times"
	}
	cause.Sentence = fmt.Sprintf("%s %s %s often in %s: %s before, and %s now",
		cause.subject(), total.kind().Verb(), direction(cause.Better), where, beforeText, afterText)
	r.Advice = append(slices.Clip(r.Advice), cause)
	r.mentionsDecodes = r.mentionsDecodes || total.kind() == event.Decode
	r.Verdict = r.Headline()[0].Verdict
	return r
}

// A testTotal is the count of one event in an average run of some tests.
type testTotal struct {
	stacks
	mean   float64
	varies bool // the count differs between the runs
}

func testTotalOf(r verdict.Record) testTotal {
	sum := 0.0
	byRun := make(map[int]float64)
	for _, chain := range r.Chains {
		sum += chain.Count
		byRun[chain.Run] += chain.Count
	}
	var runs []tracedRun
	for _, run := range r.Runs {
		runs = append(runs, tracedRun{Run: run})
	}
	t := testTotal{stacks: stacks{source: sourceOf(runs), chains: r.Chains, divisor: float64(max(len(runs), 1))}}
	t.mean = sum / t.divisor
	t.varies = slices.ContainsFunc(r.Runs, func(run verdict.Run) bool { return byRun[run.Number] != t.mean })
	return t
}

func (t testTotal) String() string {
	if t.varies {
		return fmt.Sprintf("about %.0f", t.mean)
	}
	return fmt.Sprintf("%.0f", t.mean)
}

// largestParts takes the per-line parts of a count's change by delta, and returns the largest ones. It returns at most
// maxParts, and leaves out small parts once the larger ones account for nearly all of delta.
func largestParts(parts []part, delta float64) []part {
	share := func(p part) float64 { return math.Abs((p.after.Count - p.before.Count) / delta) }
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(share(b), share(a)) })
	explained := 0.0
	for i, p := range parts {
		if i == maxParts || explained >= 1-minMajorShare && share(p) < minMajorShare {
			return parts[:i]
		}
		explained += share(p)
	}
	return parts
}

// hasChangeAt reports whether r already has a rise of the event at line or, if better is true, a fall.
func (r Result) hasChangeAt(kind event.Kind, line string, better bool) bool {
	isOfKind := func(p Change) bool { return p.kind() == kind }
	for _, c := range slices.Concat(r.Causes, r.Advice, slices.Collect(maps.Values(r.advisoryCauses))) {
		if c.Better == better && slices.Contains(c.Lines, line) && slices.ContainsFunc(c.Places, isOfKind) {
			return true
		}
	}
	return false
}

// testStatements returns the statements for r.Advice, the differences that only unit tests show.
func (r Result) testStatements() (rises, falls []Statement) {
	for i, c := range r.Advice {
		if c.Better {
			falls = append(falls, Statement{Verdict: outcome.VerdictCheaper, Sentence: c.Sentence, Cause: &r.Advice[i]})
		} else {
			rises = append(rises, Statement{Verdict: outcome.VerdictCostlier, Sentence: c.Sentence, Cause: &r.Advice[i]})
		}
	}
	return rises, falls
}
