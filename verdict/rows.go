package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/internal/evidence/rule"
)

// row is one line of a CSV or of benchmark output: sums over all nodes of a role in a run.
type row struct {
	runKey
	fileLine int // of a row of a CSV
	format   format.Format
	pkg      string
	messages int
	role     string
	unusable string
	counted  []string
	facts    []Fact // only Event, Count, Bytes and, if known, Site
	samples  []Sample
}

// count adds what a row says about an event.
func (line *row) count(kind event.Kind, count float64) {
	line.counted = append(line.counted, kind.String())
	if count != 0 {
		line.facts = append(line.facts, Fact{Place: Place{Event: kind.String()}, Count: count})
	}
}

// takeBytes reports whether a sample has the bytes of a counted event, and adds them to its fact.
func (line *row) takeBytes(s Sample) bool {
	kind := event.SizedBy(s.Metric)
	if i := slices.IndexFunc(line.facts, func(f Fact) bool { return event.Of(f.Event) == kind }); i >= 0 {
		line.facts[i].Bytes = s.Value
	}
	return kind.In(line.counted)
}

// addRows adds runs whose facts are sums over nodes. Sums over all nodes are left out
// where a run has sums by role.
func (r *Record) addRows(rows []row) {
	hasRoles, runs := make(map[runKey]bool), make(map[runKey]int)
	seen := make(map[nodeKey]bool)
	facts, samples := 0, 0
	for _, line := range rows {
		if line.role != RoleAll {
			hasRoles[line.runKey] = true
		}
		facts, samples = facts+len(line.facts), samples+len(line.samples)
	}
	r.Runs, r.Facts, r.Samples = slices.Grow(r.Runs, len(rows)), slices.Grow(r.Facts, facts), slices.Grow(r.Samples, samples)
	for _, line := range rows {
		i, known := runs[line.runKey]
		if !known {
			i = len(r.Runs)
			runs[line.runKey] = i
			r.Runs = append(r.Runs, Run{Series: line.Series, Number: line.run, Format: string(line.format), Package: line.pkg, Messages: line.messages, Counted: line.counted})
		}
		run := &r.Runs[i]
		if seen[nodeKey{line.runKey, line.role}] {
			run.Unusable = fmt.Sprintf("run %d is there twice: give each measurement as a file of its own, to diff with --before and --after", run.Number)
			continue
		}
		seen[nodeKey{line.runKey, line.role}] = true
		run.Unusable = cmp.Or(run.Unusable, line.unusable)
		for _, event := range run.Counted {
			if !slices.Contains(line.counted, event) { // it would pass for a count of 0
				run.Unusable = fmt.Sprintf("role %s has no %s count", line.role, event)
			}
		}
		for _, s := range line.samples {
			s.Series, s.Run = line.Series, line.run
			r.Samples = append(r.Samples, s)
		}
		if line.role == RoleAll && hasRoles[line.runKey] {
			continue
		}
		node := Node{Name: line.role, Role: line.role, Delivered: line.messages} // a run that lost a message has no row
		if line.role == RoleAll {
			node.Name = "-"
		}
		run.Nodes = append(run.Nodes, node)
		for _, f := range line.facts {
			f.Place, f.Run = Place{line.Series, node.Name, cmp.Or(f.Site, "-"), f.Event}, line.run
			r.Facts = append(r.Facts, f)
		}
	}
	for key := range incompleteRuns(rows, hasRoles) {
		run := &r.Runs[runs[key]]
		run.Unusable = cmp.Or(run.Unusable, "role all counts more than publisher and receiver together: a row is missing or was edited")
	}
}

// incompleteRuns finds runs whose roles counted less than their total. Facts come from the
// roles, so the difference would go unseen.
func incompleteRuns(rows []row, hasRoles map[runKey]bool) map[runKey]bool {
	type eventKey struct {
		runKey
		event string
	}
	excess := make(map[eventKey]float64)
	for _, line := range rows {
		if !hasRoles[line.runKey] {
			continue
		}
		for _, f := range line.facts {
			if line.role != RoleAll {
				f.Count = -f.Count
			}
			excess[eventKey{line.runKey, f.Event}] += f.Count
		}
	}
	incomplete := make(map[runKey]bool)
	for key, count := range excess {
		if rule.RolesLackEvents(count) {
			incomplete[key.runKey] = true
		}
	}
	return incomplete
}
