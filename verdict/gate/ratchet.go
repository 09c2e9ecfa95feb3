package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// Change is a number of a budget that Ratchet lowered.
type Change struct {
	Line     int
	Limit    string
	Old, New string
}

// String returns the change as a line of text.
func (c Change) String() string {
	return fmt.Sprintf("line %d: %s: %s instead of %s", c.Line, oneLine(c.Limit), c.New, c.Old)
}

// Ratchet lowers max and equal of counts to what a run measured, and returns the text with
// these numbers changed and nothing else. It never raises a number, and leaves alone min
// (a claim, not a cost), change, and limits of memory and times, because these scatter.
// The numbers of traced are replaced together, if the run does less work.
// Judge the run first: the counts of a run that fails a limit are no new standard.
func Ratchet(file string, text []byte, run verdict.Record) ([]byte, []Change, error) {
	b, err := Parse(file, text)
	if err != nil {
		return nil, nil, err
	}
	if err := evidence.Require(run); err != nil {
		return nil, nil, err
	}
	s := newSubject(run, nil)
	if b.isForFormatOne(run) {
		s = newFormatOneSubject(run, nil)
	}
	type edit struct {
		*Number
		limit string
		to    float64
		free  bool // may rise, as the size beside lower numbers of traced
	}
	var edits []edit
	positions := make(map[[2]int]int) // in edits, by line and column
	for _, l := range b.Limits {
		if l.Traced != nil {
			for number, to := range s.tightened(b, l) {
				edits = append(edits, edit{number, l.Name, to, true})
			}
		}
		bound := cmp.Or(l.Equal, l.Max)
		if bound == nil {
			continue
		}
		var counts []float64
		var series verdict.Series
		known := true
		l.Change = nil
		for _, r := range s.results(b, l) {
			values, _ := r.values(s.run)
			series, counts = r.Series, append(counts, values...)
			known = known && r.Cause == "" && verdict.IsExact(r.Metric)
		}
		to := bound.Value
		if known && (l.Equal == nil || slices.Min(counts) == slices.Max(counts)) {
			to = min(to, s.run.Of(series).RoundCount(slices.Max(counts)))
		}
		if l.Min != nil {
			to = max(to, l.Min.Value)
		}
		// A number with a YAML anchor serves several limits: the loosest of them decides.
		at := [2]int{bound.line, bound.column}
		if shared, seen := positions[at]; !seen {
			positions[at] = len(edits)
			edits = append(edits, edit{bound, l.Name, to, false})
		} else {
			edits[shared].to = max(edits[shared].to, to)
		}
	}

	slices.SortFunc(edits, func(a, b edit) int { return cmp.Or(b.line-a.line, b.column-a.column) })
	lines := strings.SplitAfter(string(text), "\n")
	var changes []Change
	for _, e := range edits { // from the end, so that columns stay as they were
		if e.to >= e.Value*(1-rounding) && (!e.free || e.to == e.Value) {
			continue
		}
		digits := strings.TrimRight(strings.TrimSuffix(e.Text, e.unit), " ")
		to := strconv.FormatFloat(e.to/cmp.Or(units[e.unit].scale, 1), 'g', 12, 64)
		line := []rune(lines[e.line-1])
		before, after := string(line[:e.column-1]), string(line[e.column-1:])
		if !strings.Contains(after, digits) {
			return nil, nil, fmt.Errorf("%s:%d: cannot rewrite the number %s: write it on one line", file, e.line, e.Text)
		}
		lines[e.line-1] = before + strings.Replace(after, digits, to, 1)
		changes = append(changes, Change{e.line, e.limit, e.Text, to + strings.TrimPrefix(e.Text, digits)})
	}
	slices.Reverse(changes)
	return []byte(strings.Join(lines, "")), changes, nil
}
