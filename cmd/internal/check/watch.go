package check

import (
	"cmp"
	"context"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/internal/trace/alias"
	"github.com/msgpath/msgpath/verdict"
)

// aliasing is the observations of the step watch.
type aliasing struct{ before, after verdict.Aliasing }

// watch runs the aliasing check on the packages whose code has changed.
func (s *session) watch(ctx context.Context, trials []trial) (*aliasing, error) {
	if s.change == nil || len(s.change.Packages) == 0 {
		return nil, nil
	}
	o := alias.Options{
		Root:     s.head.Go.Root(),
		Scratch:  s.head.Scratch,
		Traced:   fewerCopies(s.change, trials),
		Progress: s.log.progress,
		Logf:     s.log.logf,
	}
	for _, t := range trials {
		if t.after.failure.is(timedOut) {
			o.Hung = append(o.Hung, t.Benchmark)
		}
	}
	if !s.Settings.RunsTests() {
		o.Skip = trace.SettingsFile + " turns tests off"
	}
	before, after, err := alias.Examine(ctx, s.change, o)
	return &aliasing{before, after}, err
}

// fewerCopies returns the lines of the base's changed functions through which a benchmark copies less than before.
func fewerCopies(c *change.Change, trials []trial) (fewer []change.Line) {
	replaced := change.LinesOf(c.ReplacedFunctions())
	changed := change.LinesOf(c.Functions())
	for _, t := range trials {
		before, after := t.pair()
		for _, series := range before.Series() {
			oldRuns, newRuns := copiesThrough(before, series, replaced), copiesThrough(after, series, changed)
			if len(newRuns) == 0 {
				continue
			}
			// The closest runs count, so that a race is no fall.
			was, is := slices.MinFunc(oldRuns, copies.compare), slices.MaxFunc(newRuns, copies.compare)
			if fall := was.total - is.total; fall < 0 || !rule.WorthRepeating(fall) { // a line that was only reworded still copies
				continue
			}
			for line, text := range was.texts {
				if was.byText[text] > is.byText[text] && !slices.Contains(fewer, line) {
					fewer = append(fewer, line)
				}
			}
		}
	}
	slices.SortFunc(fewer, change.Line.Compare)
	return fewer
}

// copies are the steady copies of a message whose call stacks pass through some lines. Lines are matched by
// their text, because the change has moved them.
type copies struct {
	total  float64
	byText map[string]float64
	texts  map[change.Line]string
}

func (c copies) compare(other copies) int { return cmp.Compare(c.total, other.total) }

// copiesThrough sums the copies whose call stacks pass through some lines, for each run of a series.
func copiesThrough(r verdict.Record, of verdict.Series, lines map[change.Position]change.FunctionLine) (runs []copies) {
	for _, run := range r.Runs {
		if run.Series != of {
			continue
		}
		c := copies{byText: make(map[string]float64), texts: make(map[change.Line]string)}
		for _, chain := range r.Chains {
			if chain.Series != of || chain.Run != run.Number || event.Of(chain.Event) != event.Copy {
				continue
			}
			if _, line, passes := innermostLine(chain.Frames, lines); passes {
				c.total += chain.Steady
				c.byText[line.Text] += chain.Steady
				c.texts[line.Line] = line.Text
			}
		}
		runs = append(runs, c)
	}
	return runs
}
