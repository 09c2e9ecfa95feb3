package verdict

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"golang.org/x/perf/benchmath"

	"github.com/msgpath/msgpath/internal/judge/outcome"
)

// A Ratio is a metric of one series divided by the same metric of another. The runs of the two series are interleaved,
// and each run is divided by the run with the same number, so that drift in machine load cancels out.
type Ratio struct {
	Name    string  // label, such as "raw gossipsub / zerocopy"
	Metric  string  // any metric that Record.Values accepts, such as CPUTime
	Of, By  Series  // numerator and denominator; if By is the zero Series, the denominator is 1
	AtLeast float64 // lower bound of the goal; 0 means no lower bound
	AtMost  float64 // upper bound of the goal; 0 means no upper bound
}

// HasGoal reports whether the ratio has a goal.
func (r Ratio) HasGoal() bool { return r.AtLeast != 0 || r.AtMost != 0 }

// Outcomes of a ratio with a goal. A ratio without a goal has the outcome "", or
// RatioMissing.
const (
	RatioPass         = "PASS"         // the whole interval from JudgedRatio.Low to High meets the goal
	RatioFail         = "FAIL"         // no part of the interval meets the goal
	RatioInconclusive = "INCONCLUSIVE" // only part of the interval meets the goal, or it is infinite (under 6 runs)
	RatioMissing      = notAvailable   // no run has both a numerator and a denominator
)

// A JudgedRatio is the measured value of a [Ratio], and whether it meets its goal. For an exact metric (see [IsExact]),
// Low and High are not a confidence interval, but the smallest and the largest ratio of the runs.
type JudgedRatio struct {
	Ratio
	Runs      int     // number of runs that have both a numerator and a denominator
	Median    float64 // median of the ratios of those runs; NaN without runs
	Low, High float64 // 95 % confidence interval of the median; infinite for fewer than 6 runs
	Outcome   string
}

// JudgeRatios computes each ratio from the valid runs of r, and checks it against its goal.
func JudgeRatios(r Record, ratios []Ratio) []JudgedRatio {
	judged := make([]JudgedRatio, 0, len(ratios))
	for _, ratio := range ratios {
		judged = append(judged, r.judgeRatio(ratio))
	}
	return judged
}

func (r *Record) judgeRatio(ratio Ratio) JudgedRatio {
	j := JudgedRatio{Ratio: ratio, Median: math.NaN(), Low: math.Inf(-1), High: math.Inf(1), Outcome: RatioMissing}
	denominatorRuns := r.RunsOf(ratio.By)
	var values []float64
	for _, run := range r.RunsOf(ratio.Of) {
		numerator := r.value(run, ratio.Metric, Where{})
		denominator := math.NaN()
		if other := slices.IndexFunc(denominatorRuns, func(b Run) bool { return b.Number == run.Number }); other >= 0 {
			denominator = r.value(denominatorRuns[other], ratio.Metric, Where{})
		} else if ratio.By == (Series{}) {
			denominator = 1
		}
		if numerator >= 0 && denominator > 0 { // skip NaN (not measured) and negative values (the heap shrank)
			values = append(values, numerator/denominator)
		}
	}
	if len(values) == 0 {
		return j
	}
	const confidence = 0.95
	s := benchmath.AssumeNothing.Summary(benchmath.NewSample(values, &benchmath.DefaultThresholds), confidence)
	j.Runs = len(values)
	j.Median = s.Center
	j.Low, j.High = s.Lo, s.Hi
	if IsExact(ratio.Metric) { // exact counts have no noise, so one run is enough
		j.Low, j.High = slices.Min(values), slices.Max(values)
	}
	lowerBound, upperBound := ratio.AtLeast, ratio.AtMost
	if upperBound == 0 {
		upperBound = math.Inf(1)
	}
	switch {
	case !ratio.HasGoal():
		j.Outcome = ""
	case j.Low >= lowerBound && j.High <= upperBound:
		j.Outcome = RatioPass
	case j.High < lowerBound || j.Low > upperBound:
		j.Outcome = RatioFail
	default:
		j.Outcome = RatioInconclusive
	}
	return j
}

// WriteRatios writes the tables of [RatioTables], as text or as Markdown.
func WriteRatios(w io.Writer, ratios []JudgedRatio, markdown bool) error {
	compared, goals := RatioTables(ratios)
	var tables []string
	if len(compared) > 1 || len(goals) == 1 {
		tables = append(tables, Table(compared, 1, markdown))
	}
	if len(goals) > 1 {
		tables = append(tables, Table(goals, 4, markdown))
	}
	if _, err := io.WriteString(w, strings.Join(tables, "\n")); err != nil {
		return fmt.Errorf("verdict: write ratios: %w", err)
	}
	return nil
}

// RatioTables returns two tables, each with its header as the first row. compared has the ratios without a
// goal, with a row for each name and a column for each metric. goals has a row for each ratio with a goal. If any
// ratio has a goal, the ratios with a zero By are also in goals, and not in compared.
func RatioTables(ratios []JudgedRatio) (compared, goals [][]string) {
	compared = [][]string{{"ratio, median (95 %)", "runs"}}
	goals = [][]string{{"ratio", "metric", "goal", "outcome", "median (95 %)", "runs"}}
	var withoutGoal []JudgedRatio
	anyHasGoal := slices.ContainsFunc(ratios, JudgedRatio.HasGoal)
	for _, j := range ratios {
		if j.HasGoal() || anyHasGoal && j.By == (Series{}) {
			goals = append(goals, []string{j.Name, j.Metric, j.Goal(), j.Outcome, j.Interval(), fmt.Sprint(j.Runs)})
			continue
		}
		withoutGoal = append(withoutGoal, j)
		if !slices.Contains(compared[0], j.Metric) {
			compared[0] = append(compared[0], j.Metric)
		}
	}
	for _, j := range withoutGoal {
		i := slices.IndexFunc(compared, func(row []string) bool { return row[0] == j.Name })
		if i < 0 {
			i = len(compared)
			compared = append(compared, make([]string, len(compared[0])))
		}
		column := slices.Index(compared[0], j.Metric)
		compared[i][0] = j.Name
		compared[i][1] = fmt.Sprint(j.Runs)
		compared[i][column] = j.Interval()
	}
	return compared, goals
}

// Goal formats the goal, such as "≤ 0.85" or "≥ 0.50 and ≤ 0.85". It returns "" if there is none.
func (r Ratio) Goal() (goal string) {
	var bounds []string
	if r.AtLeast != 0 {
		bounds = append(bounds, fmt.Sprintf("≥ %.2f", r.AtLeast))
	}
	if r.AtMost != 0 {
		bounds = append(bounds, fmt.Sprintf("≤ %.2f", r.AtMost))
	}
	return strings.Join(bounds, " and ")
}

// Interval returns the median with its confidence interval, as "0.71 (0.68-0.74)".
func (j JudgedRatio) Interval() string {
	switch {
	case j.Runs == 0:
		return notAvailable
	case math.IsInf(j.Low, 0) || math.IsInf(j.High, 0):
		return fmt.Sprintf("%.2f", j.Median)
	}
	return fmt.Sprintf("%.2f (%.2f-%.2f)", j.Median, j.Low, j.High)
}

// RatioExitCode returns the first exit code that applies: ExitUnusable if r has an invalid run, ExitFailed if a ratio
// missed its goal, ExitUnexamined if a ratio could not be measured or ratios is empty, and otherwise ExitOK.
func RatioExitCode(r Record, ratios []JudgedRatio) int {
	var outcomes []int
	if r.FirstInvalidRun() != nil {
		outcomes = append(outcomes, ExitUnusable)
	}
	if len(ratios) == 0 {
		outcomes = append(outcomes, ExitUnexamined)
	}
	for _, j := range ratios {
		switch j.Outcome {
		case RatioFail:
			outcomes = append(outcomes, ExitFailed)
		case RatioMissing:
			outcomes = append(outcomes, ExitUnexamined)
		}
	}
	return outcome.Worst(outcomes...)
}
