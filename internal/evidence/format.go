package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// Detail is how finely the counts of a run are broken down.
type Detail int

// Values of a Detail.
const (
	ByNode Detail = iota
	ByRole
	Total
)

// DetailOf returns the detail of a run.
func DetailOf(run verdict.Run) Detail {
	for _, n := range run.Nodes {
		switch n.Name {
		case "-":
			return Total
		case verdict.RolePublisher, verdict.RoleReceiver:
			return ByRole
		}
	}
	return ByNode
}

// Format says which metrics a run can have, and how precise they are.
type Format int

// Values of a Format.
const (
	Full    Format = iota // bench.json and the delivery benchmarks
	Lock                  // no samples
	Trace                 // approximate counts
	CSV                   // at least decodes and hashes, bytes rounded to 0.01 MB per run
	GoBench               // benchmark lines
	Sites                 // sites.csv: exact totals, no samples
)

// FormatOf infers the format from the shape of a run, since a record need not come from a file.
func FormatOf(x *verdict.Index, run verdict.Run) Format {
	switch {
	case run.Messages == 0 && len(run.Nodes) > 0 && run.Nodes[0].Role != verdict.RoleAll:
		return Lock
	case run.Traced:
		return Trace
	case run.Messages > 0 && len(x.Environment)+len(x.Settings) == 0 && hasSites(x, run.Series):
		return Sites
	case DetailOf(run) == ByNode:
		return Full
	case run.Messages > 0 && len(x.Environment) == 0:
		return CSV
	}
	return GoBench
}

// hasSites reports whether the facts of a series name call sites, and not only totals.
func hasSites(x *verdict.Index, of verdict.Series) bool {
	facts := x.Of(of).Facts
	return len(facts) > 0 && facts[0].Site != "-"
}

// isTable reports whether a format may lack the columns of some events.
func (f Format) isTable() bool { return f == CSV || f == Sites }

var exactMetrics = verdict.ExactMetrics()

// MetricsOf returns the metrics of an event, such as "hashes/msg" and "hashed bytes/msg".
func MetricsOf(event string) (count, bytes string) {
	i := slices.Index(verdict.Events, event)
	if i < 0 {
		return "", ""
	}
	return exactMetrics[i], exactMetrics[len(verdict.Events)+i]
}

// Sampled returns the sorted names of the noisy metrics of a series, as a budget writes them.
// It leaves out the heap curve, what only describes the measurement itself, and the shares of
// call sites, which come and go with the events there.
func Sampled(x *verdict.Index, of verdict.Series) (metrics []string) {
	twinUnit := strings.ReplaceAll(verdict.TwinTime, " ", "-") // in benchmark lines
	omitted := []string{twinUnit, verdict.HeapBytes, verdict.TwinTime, verdict.TraceTime, verdict.MessageSize, verdict.Effects}
	for _, s := range x.Of(of).Samples {
		switch _, _, ofSite := verdict.CutSite(s.Metric); {
		case s.Run == 0 || ofSite || verdict.IsExact(s.Metric) || slices.Contains(omitted, s.Metric):
		case s.At != 0:
			metrics = append(metrics, fmt.Sprintf("%s p%g", s.Metric, s.At))
		default:
			metrics = append(metrics, s.Metric)
		}
	}
	slices.Sort(metrics)
	return slices.Compact(metrics)
}

// Allocations are the metrics of allocated memory. Unlike times, they can be compared across machines.
var Allocations = []string{verdict.Allocated, verdict.Allocations, "allocated bytes/op", "allocations/op"}

// OtherWork returns the first setting that gave two records different work, "" if none did.
func OtherWork(a, b *verdict.Record) string {
	for _, name := range verdict.Conditions {
		if x, y := a.Settings[name], b.Settings[name]; x != y && x != "" && y != "" {
			return name
		}
	}
	return ""
}
