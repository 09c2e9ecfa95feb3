package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/text/abridge"
	"github.com/msgpath/msgpath/internal/text/plural"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
	"github.com/msgpath/msgpath/verdict/inbox"
	"github.com/msgpath/msgpath/verdict/internal/paths"
)

// answer is the top section of the page: the verdict, what caused it, and what passed.
type answer struct {
	// Word is the text of the heading, such as "A limit failed", and Sign is the symbol before it. Class is the CSS
	// class: "pass", "fail", or "open" for anything else.
	Class, Sign, Word string

	Lead     string    // summary of the figures; set only if there are no Causes and no Failures
	Work     []finding // redundant work that a trace found
	Causes   []finding // what got worse in the comparison and, if nothing failed, what got better
	Failures []finding
	Compared []finding // remaining statements of diff.Result.Headline, such as "Same: ..."
	Notes    []finding
	Passed   string // such as "3 limits pass"; "" if no limit of the budget passes
	Limits   grid   // table of the limits that pass

	causeIndexByLine map[string]int // index in Causes, by source line
}

// finding is a list item: a sentence, with details in a nested list.
type finding struct {
	Text  string
	Lines []string
	Links []link // to the cells that show a cause's rise; set by withLinks

	TimeLinks []link // to the cells of the routes' times that show a rise; set by withLinks

	places []diff.Change // the changed counts of a cause
	times  []diff.Time   // the times or sampled allocations that rose
}

// ExitCode returns the exit code of the worst verdict on the page. It returns verdict.ExitOK if the page has no
// verdict.
func (p Page) ExitCode() int {
	var outcomes []int
	if p.hasInvalidRun() {
		outcomes = append(outcomes, outcome.Invalid)
	}
	for _, c := range p.Run.Acceptance {
		outcomes = append(outcomes, c.ExitCode())
	}
	if len(p.Ratios) > 0 {
		outcomes = append(outcomes, verdict.RatioExitCode(p.Run, p.Ratios))
	}
	if p.Diff != nil {
		outcomes = append(outcomes, p.Diff.Exit)
	}
	if p.Gate != nil {
		outcomes = append(outcomes, p.Gate.ExitCode())
	}
	return outcome.Worst(outcomes...)
}

func (p Page) hasInvalidRun() bool {
	return p.Run.FirstInvalidRun() != nil ||
		slices.ContainsFunc(p.Delivery.Baseline, func(run inbox.Baseline) bool { return run.Problems() != nil }) ||
		slices.ContainsFunc(p.Delivery.Sustained, func(run inbox.Sustained) bool { return run.Problems() != nil })
}

// comparesWithLock reports whether Before is a lock file.
func (p Page) comparesWithLock() bool {
	return p.Before != nil && len(p.Before.Runs) > 0 && format.Format(p.Before.FormatOf(p.Before.Runs[0])).IsLock()
}

// leavesTimeUnjudged reports whether the comparison gave no verdict on some time that both Before and Run measured.
func (p Page) leavesTimeUnjudged() bool {
	return p.Diff != nil && slices.ContainsFunc(p.Diff.Times, func(t diff.Time) bool { return t.Answer == diff.NotJudged })
}

// failsOnlyFor reports whether the comparison failed, and only because of problems of the given kinds. It returns false
// if a count got worse, or if a problem of another kind also failed the comparison.
func (p Page) failsOnlyFor(kinds ...outcome.Problem) bool {
	if p.Diff == nil || slices.ContainsFunc(p.Diff.Causes, func(c diff.Cause) bool { return !c.Better }) {
		return false
	}
	fails := false
	for _, problem := range p.Diff.Problems {
		if problem.Exit != verdict.ExitFailed {
			continue
		}
		if !slices.Contains(kinds, outcome.Problem(problem.Kind)) {
			return false
		}
		fails = true
	}
	return fails
}

// newAnswer combines the results of the comparison, the budgets, the acceptance criteria and the ratios of p.
func newAnswer(p Page) answer {
	a := answer{causeIndexByLine: make(map[string]int), Work: redundantWork(&p.Run)}
	a.addInvalidRuns(p)
	var better, rises []finding
	if p.Diff != nil {
		better, rises = a.addComparison(p.Diff)
	}
	a.addCriteria(p) // before the limits, because a criterion names a line of code and a limit only a figure
	if p.Gate != nil {
		a.addLimits(p)
	}
	a.addRatios(p)
	if len(a.Causes)+len(a.Failures) == 0 {
		a.Causes = append(rises, better...)
	} else {
		a.Causes = append(a.Causes, rises...)
		a.Notes = append(better, a.Notes...)
	}
	a.setHeading(p, len(rises) > 0, len(better) > 0)
	if len(a.Causes)+len(a.Failures) == 0 {
		timed, _ := p.Run.SplitUntimed()
		a.Lead = leadText(timed.Index())
	}
	return a
}

// addInvalidRuns adds the invalid runs to Failures. It adds nothing if p has a comparison or a budget check, because
// their results already list the invalid runs.
func (a *answer) addInvalidRuns(p Page) {
	var invalid []string
	for _, run := range p.Run.Runs {
		if run.Unusable != "" && p.Diff == nil && p.Gate == nil {
			invalid = append(invalid, fmt.Sprintf("Run %d of %s is invalid: %s", run.Number, run.Name(), run.Unusable))
		}
	}
	for _, sentence := range abridge.List(invalid, "%d more runs are invalid") {
		a.Failures = append(a.Failures, finding{Text: sentence})
	}
}

// addComparison adds the statements and notes of a comparison to a. Two kinds of statement are returned instead:
// improvements (better), and increases that do not fail the comparison (rises). The caller adds those last, because
// their place on the page depends on whether anything has failed.
func (a *answer) addComparison(r *diff.Result) (better, rises []finding) {
	for _, s := range r.Headline() {
		f := finding{Text: s.Sentence}
		switch {
		case s.Verdict == outcome.VerdictBetter:
			better = append(better, f)
		case s.Verdict == outcome.VerdictCostlier:
			f.times = s.Times
			rises = append(rises, f)
		case s.Cause != nil && s.Verdict != outcome.VerdictCheaper:
			for _, line := range s.Cause.Lines {
				if _, taken := a.causeIndexByLine[line]; !taken {
					a.causeIndexByLine[line] = len(a.Causes)
				}
			}
			f.places = s.Cause.Places
			a.Causes = append(a.Causes, f)
		case s.Problem == nil || s.Verdict == outcome.VerdictReview && s.Problem.Exit == verdict.ExitOK:
			a.Compared = append(a.Compared, finding{Text: s.Verdict[:1] + strings.ToLower(s.Verdict[1:]) + ": " + s.Sentence})
		default:
			a.Failures = append(a.Failures, f)
		}
	}
	for _, note := range r.Notes {
		a.Notes = append(a.Notes, finding{Text: note})
	}
	return better, rises
}

// addLimits adds the results of the budget check. If a limit fails at a source line that is already in Causes, the
// limit is listed under that cause, so that one cause has one entry.
func (a *answer) addLimits(p Page) {
	gateReport := *p.Gate
	if p.Diff != nil && p.Diff.Exit == verdict.ExitUnusable {
		gateReport.Unusable = nil // the comparison has listed the invalid runs
	}
	for _, e := range gateReport.Entries() {
		if e.Status == gate.Warning || e.Status == gate.Skipped {
			a.Notes = append(a.Notes, finding{Text: string(e.Status) + ": " + e.Title, Lines: e.Lines})
			continue
		}
		if i := slices.IndexFunc(e.Sources, func(line string) bool { _, ok := a.causeIndexByLine[line]; return ok }); i >= 0 {
			cause := a.causeIndexByLine[e.Sources[i]]
			a.Causes[cause].Lines = append(a.Causes[cause].Lines, "This breaks a limit: "+e.Title)
		} else {
			a.Failures = append(a.Failures, finding{Text: e.Title, Lines: e.Lines})
		}
	}
	for _, note := range p.Gate.Notes {
		a.Notes = append(a.Notes, finding{Text: note})
	}
	a.Limits = grid{Caption: "One row for each figure that a passing limit covers", Head: []string{"limit", "figure", "value", "allowed"}}
	for _, r := range p.Gate.Results {
		if r.Status == gate.Holds {
			a.Limits.Rows = append(a.Limits.Rows, []string{r.Limit, r.Figure(), verdict.FormatValue(r.Metric, *r.Value), r.Allowed})
		}
	}
	if n := countLimits(p.Gate, gate.Holds); n > 0 {
		a.Passed = plural.Of(n, "limit passes", "limits pass")
	}
}

// countLimits returns the number of limits that have a result with the given status.
func countLimits(gateReport *gate.Report, status gate.Status) int {
	limits := make(map[string]bool)
	for _, r := range gateReport.Results {
		if r.Status == status {
			limits[fmt.Sprint(r.File, r.Line)] = true
		}
	}
	return len(limits)
}

// addCriteria adds the acceptance criteria that do not pass.
func (a *answer) addCriteria(p Page) {
	for _, c := range p.Run.Acceptance {
		f := finding{Text: c.Outcome + ": " + c.Name, Lines: strings.Split(c.Evidence, "\n")}
		if c.Outcome == verdict.CriterionWarn || c.Outcome == verdict.CriterionFail {
			f.Text = c.Outcome + ", criterion not met: " + c.Name
		}
		if c.Outcome == verdict.CriterionFail {
			a.Failures = append(a.Failures, f)
		} else if c.Outcome != verdict.CriterionPass {
			a.Notes = append(a.Notes, f)
		}
	}
}

// addRatios adds the ratios that do not pass.
func (a *answer) addRatios(p Page) {
	for _, r := range p.Ratios {
		f := finding{Text: fmt.Sprintf("%s: %s of %s is %s, and the goal is %s", r.Outcome, r.Metric, r.Name, r.Interval(), r.Goal())}
		if r.Outcome == verdict.RatioFail {
			a.Failures = append(a.Failures, f)
		} else if r.HasGoal() && r.Outcome != verdict.RatioPass {
			a.Notes = append(a.Notes, f)
		}
	}
}

// setHeading sets a.Class, a.Sign and a.Word to describe the worst outcome on the page. isCostlier means that the
// comparison found an increase that does not fail it, and isBetter that it found an improvement.
func (a *answer) setHeading(p Page, isCostlier, isBetter bool) {
	than, as := "than before", "as before"
	if p.comparesWithLock() { // avoid "before": on a first run there is a lock file, but no earlier run
		than, as = "than the lock file", "as the lock file"
	}
	a.Class, a.Sign, a.Word = "open", "", "What a message costs"
	switch exit := p.ExitCode(); {
	case exit == verdict.ExitUnusable:
		a.Class, a.Sign, a.Word = "fail", "✕", "No verdict"
	case p.failsOnlyFor(outcome.MissingSite):
		a.Class, a.Sign, a.Word = "fail", "✕", "A call site is gone"
	case p.failsOnlyFor(outcome.MissingSite, outcome.MissingRows, outcome.MissingMetric, outcome.AmbiguousName):
		a.Class, a.Sign, a.Word = "fail", "✕", "Measurements are missing"
	case p.Diff != nil && p.Diff.Exit == verdict.ExitFailed:
		a.Class, a.Sign, a.Word = "fail", "✕", "Worse "+than
	case slices.ContainsFunc(p.Run.Acceptance, func(c verdict.Criterion) bool { return c.Outcome == verdict.CriterionFail }):
		a.Class, a.Sign, a.Word = "fail", "✕", "An acceptance criterion failed"
	case p.Gate != nil && p.Gate.ExitCode() == verdict.ExitFailed:
		a.Class, a.Sign, a.Word = "fail", "✕", "A limit failed"
	case exit == verdict.ExitFailed: // only the ratios are left
		a.Class, a.Sign, a.Word = "fail", "✕", "A goal was missed"
	case exit == verdict.ExitUnexamined && (a.Passed != "" || p.Diff != nil && p.Diff.Equal > 0 || len(p.Run.Acceptance) > 0):
		a.Class, a.Sign, a.Word = "open", "?", "Not examined: "+p.unexaminedParts()
	case exit == verdict.ExitUnexamined:
		a.Class, a.Sign, a.Word = "open", "?", "Nothing was examined"
	case isCostlier:
		a.Class, a.Sign, a.Word = "open", "!", "Costlier "+than
	case isBetter && p.leavesTimeUnjudged():
		a.Class, a.Sign, a.Word = "open", "?", "Better counts, but time was not judged"
	case p.leavesTimeUnjudged() && p.Diff.Equal > 0:
		a.Class, a.Sign, a.Word = "open", "?", "Same counts, but time was not judged"
	case p.leavesTimeUnjudged():
		a.Class, a.Sign, a.Word = "open", "?", "No rise shown, but time was not judged"
	case isBetter:
		a.Class, a.Sign, a.Word = "pass", "✓", "Better "+than
	case p.Diff != nil && p.Diff.Equal > 0:
		a.Class, a.Sign, a.Word = "pass", "✓", "Same counts "+as
	case p.Diff != nil:
		a.Class, a.Sign, a.Word = "pass", "✓", "No rise shown"
	case p.Gate != nil && slices.ContainsFunc(p.Gate.Results, func(r gate.Result) bool { return r.Status == gate.Warning }):
		a.Class, a.Sign, a.Word = "open", "!", "A limit warns"
	case p.Gate != nil:
		a.Class, a.Sign, a.Word = "pass", "✓", "All limits pass"
	}
}

// unexaminedParts names the parts of a page that have the exit code verdict.ExitUnexamined.
func (p Page) unexaminedParts() string {
	var parts, numbers []string
	criterionName := ""
	for i, c := range p.Run.Acceptance {
		if c.ExitCode() == verdict.ExitUnexamined {
			numbers = append(numbers, strconv.Itoa(i+1))
			criterionName = c.Name
		}
	}
	switch {
	case len(numbers) == 1:
		parts = append(parts, fmt.Sprintf("criterion %s, “%s”", numbers[0], criterionName))
	case len(numbers) > 1:
		parts = append(parts, "criteria "+strings.Join(numbers, ", "))
	}
	if p.Diff != nil && p.Diff.Exit == verdict.ExitUnexamined {
		parts = append(parts, "figures of the comparison")
	}
	if p.Gate != nil && p.Gate.ExitCode() == verdict.ExitUnexamined {
		parts = append(parts, "limits of the budget")
	}
	if len(p.Ratios) > 0 && verdict.RatioExitCode(p.Run, p.Ratios) == verdict.ExitUnexamined {
		parts = append(parts, "performance goals")
	}
	return strings.Join(parts, "; ")
}

// redundantWork lists the findings of a trace, grouped by reason.
func redundantWork(run *verdict.Record) (all []finding) {
	indexByReason := make(map[string]int)
	for _, f := range run.Findings {
		i, ok := indexByReason[f.Reason()]
		if !ok {
			i = len(all)
			all = append(all, finding{Text: f.Reason()})
			indexByReason[f.Reason()] = i
		}
		line := fmt.Sprintf("%s: %s and %s for each message", f.At, verdict.FormatValue("bytes", f.Bytes), verdict.FormatValue(verdict.CPUTime, f.Seconds))
		if often := f.Often(); often != "" {
			line += ", " + often
		}
		all[i].Lines = append(all[i].Lines, line)
	}
	return all
}

// leadText returns the text of answer.Lead. For a trace, the text joins the trace's headlines. For a mesh, it gives
// the CPU time spent on duplicate messages. Otherwise it says how often a message is decoded and hashed on two paths:
// the path with the most decodes and hashes, and the path of the same scenario with the fewest. For msgpath's relay,
// the receiver's repeated decodes come first. It returns "" if nothing was counted.
func leadText(run *verdict.Index) string {
	if run.IsTrace() {
		var headlines []string
		for _, s := range run.Series() {
			if run.HasUnits() || s.Path == verdict.Messages {
				headlines = append(headlines, run.Headline(s.Path))
			}
		}
		return strings.Join(slices.Compact(headlines), " ")
	}
	if s := newMeshSplit(run); s != nil {
		return s.leadText()
	}
	type work struct {
		verdict.Series
		decodes, hashes float64
	}
	var all []work
	for _, series := range run.Series() {
		decodes, hashes := run.Values(series, "decodes/msg", verdict.Where{}), run.Values(series, "hashes/msg", verdict.Where{})
		if len(decodes) > 0 && len(hashes) > 0 && slices.Max(decodes)+slices.Max(hashes) > 0 {
			all = append(all, work{series, slices.Max(decodes), slices.Max(hashes)})
		}
	}
	if len(all) == 0 {
		return ""
	}
	compare := func(a, b work) int { return cmp.Compare(a.decodes+a.hashes, b.decodes+b.hashes) }
	most := slices.MaxFunc(all, compare)
	least := slices.MinFunc(slices.DeleteFunc(all, func(w work) bool { return w.Scenario != most.Scenario }), compare)
	opening := ""
	subject := "In " + most.Name() + ", the code"
	switch {
	case most.Path == "":
	case most.Scenario == macroBaseline.Scenario && paths.IsOwnRelay(sitesOf(run, most.Series)):
		opening = describeRepeatedDecodes(run, most.Series)
		subject = "Between two nodes, the " + most.Path + " path"
	default:
		subject = "In " + most.Scenario + ", the " + most.Path + " path"
	}
	text := fmt.Sprintf("%s decodes each message %s and hashes it %s.",
		subject, formatHowOften(most.decodes), formatHowOften(most.hashes))
	if least.Path != most.Path {
		text += fmt.Sprintf(" The %s path decodes it %s and hashes it %s.", cmp.Or(least.Path, "unnamed"), formatHowOften(least.decodes), formatHowOften(least.hashes))
	}
	return strings.TrimSpace(opening + " " + text)
}

// describeRepeatedDecodes says how often the receiver of two nodes decodes a message, if that is more than once and
// the same in every valid run. Otherwise it returns "". The series must be of msgpath's relay, because another relay's
// decodes may each read different bytes.
func describeRepeatedDecodes(run *verdict.Index, series verdict.Series) string {
	decodes := slices.Compact(run.Values(series, "decodes/msg", verdict.Where{Node: verdict.RoleReceiver}))
	if len(decodes) != 1 || decodes[0] <= 1 || len(run.RunsOf(series)[0].Nodes) != 2 {
		return ""
	}
	return "On the " + series.Path + " path, the receiver decodes the same bytes " + formatHowOften(decodes[0]) + "."
}

func formatHowOften(n float64) string {
	switch text := formatCount(n); text {
	case "1":
		return "once"
	case "2":
		return "twice"
	default:
		return text + " times"
	}
}
