package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// Verdicts that no exit code has.
const (
	better   = "BETTER"
	costlier = "COSTLIER" // a rise that does not fail the comparison
	cheaper  = "CHEAPER"
)

// Statement is one line of a headline.
type Statement struct {
	Verdict  string // UNUSABLE, NOTHING COMPARED, WORSE, COSTLIER, BETTER, SAME or CHEAPER
	Sentence string
	Cause    *Cause // set if the statement is about one
}

// Headline returns what the comparison established, the worst first. Every output format begins
// with it.
func (r Result) Headline() (all []Statement) {
	for i, c := range r.Causes {
		all = append(all, Statement{c.verdict(), c.Sentence, &r.Causes[i]})
	}
	for _, p := range r.Problems {
		all = append(all, Statement{Verdict: verdictOf(p.Exit), Sentence: p.Sentence})
	}
	for _, sentence := range r.Rises {
		all = append(all, Statement{Verdict: costlier, Sentence: sentence})
	}
	order := []string{verdictOf(verdict.ExitUnusable), verdictOf(verdict.ExitUnexamined), verdictOf(verdict.ExitFailed), costlier, better}
	slices.SortStableFunc(all, func(a, b Statement) int { return slices.Index(order, a.Verdict) - slices.Index(order, b.Verdict) })
	if r.Equal > 0 || len(all) == 0 {
		all = append(all, Statement{Verdict: verdictOf(verdict.ExitOK), Sentence: r.same()})
	}
	for _, sentence := range r.Falls {
		all = append(all, Statement{Verdict: cheaper, Sentence: sentence})
	}
	return all
}

// same names what was compared and did not get worse.
func (r Result) same() string {
	if r.Equal == 0 {
		return "nothing was counted, and no rise is shown in " + list(r.Measured)
	}
	which := "all"
	if len(r.Causes) > 0 || r.acceptsRise() {
		which = "all other"
	}
	return fmt.Sprintf("%s counts of %s (%d)", which, list(r.Counted), r.Equal)
}

func (c Cause) verdict() string {
	if c.Better {
		return better
	}
	return verdictOf(verdict.ExitFailed)
}

// counted names the events that both sides of some pair count, except costs that changed, which need not be
// among the causes.
func (c *comparison) counted(effects bool) (names []string) {
	for i, event := range verdict.Events {
		if !(evidence.IsCost(event) && c.changed[event]) && slices.ContainsFunc(c.pairs, func(p *pair) bool { return slices.Contains(p.Events, event) }) {
			names = append(names, strings.TrimSuffix(verdict.ExactMetrics()[i], "/msg"))
		}
	}
	if effects {
		names = append(names, "effects per message")
	}
	return names
}

// shifts returns a sentence for each metric that changed in some series, with the largest change
// first: "time/op rose in Publish (1.00 µs to 2.00 µs, +100.0 %)".
func shifts(verb string, changed []Time) (sentences []string) {
	const shown = 5
	var metrics []string
	for _, t := range changed {
		metrics = append(metrics, t.Metric)
	}
	for _, metric := range unique(metrics) {
		times := slices.DeleteFunc(slices.Clone(changed), func(t Time) bool { return t.Metric != metric })
		slices.SortStableFunc(times, byChange)
		var where []string
		for _, t := range times[:min(len(times), shown)] {
			figures := fmt.Sprintf("%s to %s, %s", verdict.FormatValue(metric, t.Before), verdict.FormatValue(metric, t.After), t.Change())
			where = append(where, fmt.Sprintf("%s (%s)", t.Name(), strings.TrimSuffix(figures, ", n/a")))
		}
		if len(times) > shown {
			where = append(where, fmt.Sprintf("%d more", len(times)-shown))
		}
		sentences = append(sentences, fmt.Sprintf("%s %s in %s", metric, verb, list(where)))
	}
	return sentences
}
