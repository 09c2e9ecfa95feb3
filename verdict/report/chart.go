package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// chart is how often one kind of event happens to each message of a scenario: a stack for
// each path, a segment of it for each node and call site.
type chart struct {
	Title  string // "Decodes"
	Most   float64
	Stacks []stack
}

type stack struct {
	Path     string
	Total    string // "6", or "n/a" where the event was not counted
	Change   string // "+1" against the record before, "" without a change
	Segments []segment
	sum      float64 // of Total
}

// PathParts splits the path where a narrow stack may break its name.
func (s stack) PathParts() []string { return strings.SplitAfter(s.Path, "+") }

type segment struct {
	Node, Site string
	Number     int // of the node in its run, from 0
	Count      float64
	Status     string // added, removed, or "" for what was there before
	amount     string // as "×2" or "4.00 kB", if Count is only the height
}

// Color returns which color of the style sheet the segment has.
func (s segment) Color() int { return min(s.Number, 2) }

// Values of segment.Status.
const (
	added   = "added"
	removed = "removed"
)

// Label returns the segment's text: the site without its package and, where there are more
// nodes than one, the node.
func (s segment) Label() string {
	if s.Site == "-" {
		return "" // only the total is known, which stands above the stack
	}
	text := s.Site[strings.LastIndex(s.Site, ".")+1:]
	if s.Node != "node" && s.Node != "-" {
		text = s.Node + " " + text
	}
	if amount := cmp.Or(s.amount, "×"+number(s.Count)); amount != "×1" {
		text += " " + amount
	}
	return map[string]string{added: "+ ", removed: "− "}[s.Status] + text
}

// newChart compares each path with the same path of before, if that is not nil.
func newChart(run, before *verdict.Index, all []verdict.Series, title string) chart {
	metric := strings.ToLower(title) + "/msg"
	c := chart{Title: title, Most: 1}
	for _, series := range all {
		s := stack{Path: series.Label(), Total: notAvailable}
		is, nodes, known := countsOf(run, series, metric, verdict.Where{})
		was, _, compared := countsOf(before, series, metric, verdict.Where{})
		if !known || !compared {
			was = is
		}
		places := maps.Clone(was)
		maps.Copy(places, is)
		var sum, change, height float64
		for _, p := range slices.SortedFunc(maps.Keys(places), verdict.ComparePlaces) {
			add := func(count float64, status string) {
				if count > 0.0005 { // not from rounding
					s.Segments = append(s.Segments, segment{Node: p.Node, Site: p.Site, Number: max(0, slices.Index(nodes, p.Node)), Count: count, Status: status})
					height += count
				}
			}
			add(min(is[p], was[p]), "")
			add(is[p]-was[p], added)
			add(was[p]-is[p], removed)
			sum, change = sum+is[p], change+is[p]-was[p]
		}
		if known {
			s.Total, s.sum = number(sum), sum
		}
		if math.Abs(change) > 0.0005 {
			s.Change = fmt.Sprintf("%+.4g", change)
		}
		c.Most = max(c.Most, height)
		c.Stacks = append(c.Stacks, s)
	}
	return c
}

// countsOf returns the summands of a count, as decodes/msg, by place, and the nodes. They come
// from the run with the highest count, so that a single run that does more is seen. countsOf
// returns false if no usable run counted such events.
func countsOf(r *verdict.Index, series verdict.Series, metric string, where verdict.Where) (worst map[verdict.Place]float64, nodes []string, known bool) {
	if r == nil {
		return nil, nil, false
	}
	most := -1.0
	for _, run := range r.RunsOf(series) {
		facts, known := r.FactsBehind(run, metric, where)
		if !known {
			continue
		}
		counts, sum := make(map[verdict.Place]float64), 0.0
		for _, f := range facts {
			counts[f.Place] += f.Count
			sum += f.Count
		}
		if sum > most {
			worst, most, nodes = counts, sum, nil
			for _, n := range run.Nodes {
				nodes = append(nodes, n.Name)
			}
		}
	}
	return worst, nodes, worst != nil
}

// number prints a count.
func number(v float64) string { return verdict.FormatValue("decodes/msg", v) }
