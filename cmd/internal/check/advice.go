package check

import (
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// testRuns is how often each side runs a test. Only a count that is the same in all of them is reported.
const testRuns = 3

// adviseFromTests compares the work of the changed functions in unit tests that enter the missed ones.
//
// The result is only advice, because tests also run set-up and error paths, where one more allocation
// does not matter. The unit is a whole test, because a count per call misleads for a read loop.
func (c *check) adviseFromTests(ctx context.Context, base *base, cover *coverage, changed, missed []function) error {
	tests, err := c.findTests(ctx, base, cover, missed)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		c.note("no unchanged test was found that runs them")
	}
	replaced := changedFunctions(base.tree, c.head)
	for _, test := range tests {
		c.progress("tracing %s", test.function)
		before, err := base.workOf(ctx, test, replaced)
		if c.isSkipped(test.function+" on the base", err) {
			continue
		} else if err != nil {
			return err
		}
		after, err := c.head.workOf(ctx, test, changed)
		if c.isSkipped(test.function, err) {
			continue
		} else if err != nil {
			return err
		}
		c.compareTest(test, before, after)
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
func (t *tree) workOf(ctx context.Context, test unitTest, functions []function) (runs []testWork, err error) {
	for range testRuns {
		traces, _, err := t.traces(ctx, test.pkg, test.run())
		if err != nil {
			return nil, err
		}
		work := make(testWork)
		for _, traced := range traces {
			work.add(traced.record, functions)
		}
		runs = append(runs, work)
	}
	return runs, nil
}

func (w testWork) add(r verdict.Record, functions []function) {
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
		if line, passes := innermostLine(chain.Frames, functions); passes {
			if w[kind] == nil {
				w[kind] = make(map[sourceLine]int)
			}
			w[kind][line] += int(math.Round(chain.Count * float64(max(messages[chain.Series], 1))))
		}
	}
}

func refillsPool(frame string) bool { return strings.HasPrefix(frame, "sync.(*Pool).") }

// innermostLine returns the first line of a call stack that is in one of the functions.
func innermostLine(frames []string, functions []function) (sourceLine, bool) {
	for _, frame := range frames {
		_, at, _ := strings.Cut(frame, " ")
		file, digits, _ := strings.Cut(at, ":")
		number, _ := strconv.Atoi(digits) // no function has a line 0
		for _, f := range functions {
			if f.contains(file, number) {
				return sourceLine{at: at, text: f.line(number)}, true
			}
		}
	}
	return sourceLine{}, false
}

// line returns the text of a line of the function's file, or "" if the file has changed meanwhile.
func (f function) line(number int) string {
	source, _ := os.ReadFile(filepath.Join(f.pkg.Dir, f.file))
	if lines := strings.Split(string(source), "\n"); number <= len(lines) {
		return strings.TrimSpace(lines[number-1])
	}
	return ""
}

// constantTotal returns the total of one kind of event, and whether all runs have the same.
func constantTotal(runs []testWork, kind event.Kind) (int, bool) {
	total := runs[0].total(kind)
	return total, !slices.ContainsFunc(runs, func(w testWork) bool { return w.total(kind) != total })
}

// compareTest adds advice for the counts that differ between the sides and not between their runs.
func (c *check) compareTest(test unitTest, before, after []testWork) {
	advice := diff.Cause{Better: true}
	var changes []string
	varies := false
	for _, kind := range event.All() {
		was, wasConstant := constantTotal(before, kind)
		is, isConstant := constantTotal(after, kind)
		if !wasConstant || !isConstant {
			varies = true
			continue
		}
		if was == is {
			continue
		}
		changes = append(changes, fmt.Sprintf("%s: %d instead of %d", strings.TrimSuffix(kind.CountMetric(), "/msg"), is, was))
		if is > was && advice.Better {
			line := risenLine(before[0][kind], after[0][kind])
			advice = diff.Cause{Lines: []string{line.at}, Source: map[string]string{line.at: line.text}}
		}
	}
	switch {
	case len(changes) > 0:
		advice.Sentence = fmt.Sprintf("the changed functions do less work in %s (%s)", test.function, strings.Join(changes, "; "))
		if !advice.Better {
			advice.Sentence = fmt.Sprintf("%s does more work in %s (%s)", advice.Lines[0], test.function, strings.Join(changes, "; "))
		}
		c.advice = append(c.advice, advice)
	case varies:
		c.noteAbout("the changed functions show no change, but their work varies between runs of", test.function)
	default:
		c.noteAbout("the changed functions have the same counts as before in", test.function)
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
