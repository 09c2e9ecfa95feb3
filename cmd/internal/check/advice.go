package check

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// testRuns is how often each side runs a test. Only a count that is the same in all of them is reported.
const testRuns = 3

// A testedWork is the work of the changed functions in the runs of one unit test.
//
// It gives only advice, because tests also run set-up and error paths, where one more allocation
// does not matter. The unit is a whole test, because a count per call misleads for a read loop.
type testedWork struct {
	test          string
	before, after []testWork
}

// traceTests adds to c the work in unit tests that enter its missed functions.
func (s *session) traceTests(ctx context.Context, c *coverage, p *profiler) error {
	tests, err := s.findTests(ctx, c, p)
	if err != nil {
		return err
	}
	replaced, changed := change.LinesOf(s.change.ReplacedFunctions()), change.LinesOf(c.changed)
	for _, test := range tests {
		s.log.progress("tracing %s", test.function)
		before, err := s.base.workOf(ctx, test, replaced)
		if c.leavesOut(test.function+" on the base", err) {
			continue
		} else if err != nil {
			return err
		}
		after, err := s.head.workOf(ctx, test, changed)
		if c.leavesOut(test.function, err) {
			continue
		} else if err != nil {
			return err
		}
		c.tests = append(c.tests, testedWork{test.function, before, after})
	}
	return nil
}

// A sourceLine is a line of a changed function.
type sourceLine struct {
	at   string // such as codec/frame.go:12
	text string
}

// testWork has the events of one run of a test whose call stacks pass through changed functions, by the
// innermost such line.
type testWork map[event.Kind]map[sourceLine]int

func (w testWork) total(kind event.Kind) (sum int) {
	for _, count := range w[kind] {
		sum += count
	}
	return sum
}

// workOf traces a test several times.
func (s *side) workOf(ctx context.Context, test unitTest, lines map[change.Position]change.FunctionLine) (runs []testWork, err error) {
	for range testRuns {
		traces, _, err := s.traces(ctx, test.pkg, test.runIn(s.Tree))
		if err != nil {
			return nil, err
		}
		work := make(testWork)
		for _, traced := range traces {
			work.add(traced.record, lines)
		}
		runs = append(runs, work)
	}
	return runs, nil
}

func (w testWork) add(r verdict.Record, lines map[change.Position]change.FunctionLine) {
	messages := make(map[verdict.Series]int)
	for _, run := range r.Runs {
		messages[run.Series] = run.Messages
	}
	for _, chain := range slices.Concat(r.Chains, r.Startup) {
		kind := event.Of(chain.Event)
		isSystemCall := kind == event.Read || kind == event.Write
		if isSystemCall || slices.ContainsFunc(chain.Frames, refillsPool) { // both depend on scheduling
			continue
		}
		if at, line, passes := innermostLine(chain.Frames, lines); passes {
			if w[kind] == nil {
				w[kind] = make(map[sourceLine]int)
			}
			w[kind][sourceLine{at, line.Text}] += int(math.Round(chain.Count * float64(max(messages[chain.Series], 1))))
		}
	}
}

func refillsPool(frame string) bool { return strings.HasPrefix(frame, "sync.(*Pool).") }

// innermostLine returns the first frame of a call stack that is one of some lines, and its position.
func innermostLine(frames []string, lines map[change.Position]change.FunctionLine) (at string, line change.FunctionLine, found bool) {
	for _, frame := range frames {
		_, at, _ = strings.Cut(frame, " ")
		if line, found = lines[change.PositionOf(at)]; found {
			break
		}
	}
	return at, line, found
}

// constantTotal returns the total of one kind of event, and whether all runs have the same.
func constantTotal(runs []testWork, kind event.Kind) (int, bool) {
	total := runs[0].total(kind)
	return total, !slices.ContainsFunc(runs, func(w testWork) bool { return w.total(kind) != total })
}

// advise adds advice for the counts that differ between the sides and not between their runs.
func (t testedWork) advise(r *remarks) {
	advice := diff.Cause{Better: true}
	var changes []string
	varies := false
	for _, kind := range event.All() {
		was, wasConstant := constantTotal(t.before, kind)
		is, isConstant := constantTotal(t.after, kind)
		if !wasConstant || !isConstant {
			varies = true
			continue
		}
		if was == is {
			continue
		}
		changes = append(changes, fmt.Sprintf("%s: %d instead of %d", strings.TrimSuffix(kind.CountMetric(), "/msg"), is, was))
		if is > was && advice.Better {
			line := risenLine(t.before[0][kind], t.after[0][kind])
			advice = diff.Cause{Lines: []string{line.at}, Source: map[string]string{line.at: line.text}}
		}
	}
	switch {
	case len(changes) > 0:
		advice.Sentence = fmt.Sprintf("the changed functions do less work in %s (%s)", t.test, strings.Join(changes, "; "))
		if !advice.Better {
			advice.Sentence = fmt.Sprintf("%s does more work in %s (%s)", advice.Lines[0], t.test, strings.Join(changes, "; "))
		}
		r.advice = append(r.advice, advice)
	case varies:
		r.noteAbout("no advice, because the work of the changed functions varies between runs of", t.test)
	default:
		r.noteAbout("the changed functions have the same counts as before in", t.test)
	}
}

// risenLine returns the line whose count rose most. Lines are matched by their text, because the
// change has moved them.
func risenLine(before, after map[sourceLine]int) sourceLine {
	rise := make(map[string]int)
	for line, count := range after {
		rise[line.text] += count
	}
	for line, count := range before {
		rise[line.text] -= count
	}
	lines := slices.SortedFunc(maps.Keys(after), func(a, b sourceLine) int { return strings.Compare(a.at, b.at) })
	return slices.MaxFunc(lines, func(a, b sourceLine) int { return rise[a.text] - rise[b.text] })
}
