package diff

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// WithTests adds to Result.Advice a difference in the count of one event that the caller has established in unit tests,
// and names its source lines. before and after hold the repeated runs of each side. Their chains are those of that
// event only, and count totals rather than events per message. where describes the tests, such as "the 41 tests of
// ./wire".
//
// WithTests leaves out the lines at which r already shows the difference, and never changes the exit code.
func WithTests(r Result, where string, before, after verdict.Record) Result {
	was, is := testTotalOf(before), testTotalOf(after)
	delta := is.mean - was.mean
	if delta == 0 {
		return r
	}
	more := is
	if delta < 0 {
		more = was
	}
	first := more.chains[0]
	total := Change{
		Place:  verdict.Place{Series: first.Series, Node: "-", Site: "-", Event: first.Event},
		Before: was.mean, After: is.mean, Runs: len(after.Runs), Of: len(after.Runs),
	}
	cause := Cause{Better: delta < 0, Places: []Change{total}, Source: make(map[string]string)}
	for _, p := range largestParts(partsByLine(was.stacks, is.stacks, rule.ByCount, delta), delta) {
		line := p.lines[0]
		if r.hasChangeAt(total.kind(), line, cause.Better) {
			continue
		}
		cause.Sites = unique(append(cause.Sites, p.site))
		cause.Lines = append(cause.Lines, line)
		if text, isOwn := more.source.Texts[line]; isOwn {
			cause.Source[line] = text
		}
	}
	if len(cause.Lines) == 0 {
		return r
	}

	times, now := was.String()+" times", is.String()
	if was.mean == 1 && !was.varies {
		times, now = "once", now+" times"
	}
	cause.Sentence = fmt.Sprintf("%s %s %s often in %s: %s before, and %s now", cause.subject(), total.kind().Verb(), direction(cause.Better), where, times, now)
	r.Advice = append(slices.Clip(r.Advice), cause)
	r.mentionsDecodes = r.mentionsDecodes || total.kind() == event.Decode
	r.Verdict = r.Headline()[0].Verdict
	return r
}

// A testTotal is the count of one event in an average run of some tests.
type testTotal struct {
	stacks
	mean   float64
	varies bool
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

// largestParts returns the largest parts of a change of delta events, as many as account for it.
func largestParts(parts []part, delta float64) []part {
	share := func(p part) float64 { return math.Abs((p.after.Count - p.before.Count) / delta) }
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(share(b), share(a)) })
	explained := 0.0
	for i, p := range parts {
		if i == maxParts || explained >= 1-minShare && share(p) < minShare {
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

// testStatements returns the differences that only unit tests show.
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
