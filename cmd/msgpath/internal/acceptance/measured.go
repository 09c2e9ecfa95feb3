package acceptance

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/gate"
)

// maxDifference is the threshold, in percent, of the benchmark published in logos-messaging/logos-delivery.
const maxDifference = 5

const budgetFile = "bench/budgets/acceptance.yaml"

var (
	microBaseline = verdict.Series{Scenario: "micro", Path: "baseline"}
	macroBaseline = verdict.Series{Scenario: "macro", Path: "baseline"}
)

// repeatability decides on runs 1 and 2 alone. The pair is fixed, because among several
// pairs one would often pass by chance.
func repeatability(r *verdict.Record) result {
	runs := r.RunsOf(microBaseline)
	rates := make(map[int]float64) // by run number
	var twins []float64
	for _, run := range runs {
		if seconds := r.Sample(run, verdict.WallTime, 0); seconds > 0 {
			rates[run.Number] = 1 / seconds
			if twin := r.Sample(run, verdict.TwinTime, 0); twin > 0 {
				twins = append(twins, difference(1/seconds, 1/twin))
			}
		}
	}
	if rates[1] == 0 || rates[2] == 0 {
		return notRun("needs valid runs 1 and 2 of micro baseline: use --runs 2 or more")
	}
	decisive := difference(rates[1], rates[2])
	evidence := fmt.Sprintf("runs 1 and 2: %.2f %% (%.1f and %.1f msg/s)", decisive, rates[1], rates[2])
	var others []string
	for _, run := range runs {
		if n := run.Number; n > 1 && rates[n] > 0 && rates[n+1] > 0 {
			others = append(others, fmt.Sprintf("%.2f %%", difference(rates[n], rates[n+1])))
		}
	}
	if others != nil {
		evidence += "; later consecutive pairs: " + strings.Join(others, ", ")
	}
	if twins == nil {
		evidence += "; interleaved A/A: not measured"
	} else {
		evidence += fmt.Sprintf("; interleaved A/A: median %.2f %%, maximum %.2f %%", verdict.Median(twins), slices.Max(twins))
	}
	if decisive >= maxDifference {
		return result{verdict.CriterionWarn, evidence}
	}
	return result{verdict.CriterionPass, evidence}
}

// difference is in percent of the higher rate, which reproduces the published figure.
func difference(a, b float64) float64 { return 100 * math.Abs(a-b) / max(a, b) }

// macroCounts applies to macro baseline the limits that a budget has for it.
func macroCounts(r *verdict.Record, budget []byte) result {
	for _, run := range r.Runs {
		if run.Series == macroBaseline && run.Unusable != "" {
			return notRun("run %d of macro baseline is invalid: %s", run.Number, run.Unusable)
		}
	}
	runs := len(r.RunsOf(macroBaseline))
	decodes, hashes := r.Values(macroBaseline, "decodes/msg", verdict.Where{}), r.Values(macroBaseline, "hashes/msg", verdict.Where{})
	if runs == 0 || len(decodes) < runs || len(hashes) < runs {
		return notRun("needs counts of every run of macro baseline")
	}
	limits, err := gate.Parse(budgetFile, budget)
	if err != nil {
		return notRun("%v", err)
	}

	var figures []string
	bounds := make(map[string][]string) // by figure
	isExceeded := false
	for _, x := range gate.Judge([]gate.Budget{limits}, *r, nil).Results {
		if x.Series != macroBaseline || x.Status == gate.Skipped {
			continue
		}
		if x.Value == nil {
			return notRun("%s: %s", x.Figure(), x.Cause)
		}
		values := r.Values(macroBaseline, x.Metric, verdict.Where{Node: x.Node, Site: x.Site})
		figure := strings.Join(strings.Fields(x.Node+" "+x.Site+" "+x.Metric), " ") + " is " + formatCounts(values)
		if bounds[figure] == nil {
			figures = append(figures, figure)
		}
		bounds[figure] = append(bounds[figure], x.Allowed)
		isExceeded = isExceeded || x.Status == gate.Failed
	}
	for i, figure := range figures {
		figures[i] += " (" + strings.Join(bounds[figure], ", ") + ")"
	}
	evidence := strings.Join(figures, "; ")
	switch {
	case evidence == "":
		return notRun("%s has no limit for macro baseline", budgetFile)
	case isExceeded:
		return fail("%s: if that is intended, change the bound in %s", evidence, budgetFile)
	}
	return pass("%s", evidence)
}

// formatCounts prints the count of all runs, their range if they differ, or n/a.
func formatCounts(counts []float64) string {
	const metric = "decodes/msg" // all counts have one format
	return cmp.Or(verdict.FormatRange(metric, counts), verdict.FormatValue(metric, verdict.Median(counts)))
}
