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

// chart shows how often one kind of event happens to each message of a scenario. It has a stacked bar for each path,
// and each stack has a segment for each node and call site.
type chart struct {
	Title  string  // such as "Decodes"
	Most   float64 // height that the chart has room for: at least that of the tallest stack
	Stacks []stack
}

// stack is the stacked bar of one path or, on a page about traces, of one trace.
type stack struct {
	Path     string
	Total    string // "6", or "n/a" where the event was not counted
	Change   string // difference from Page.Before, such as "+1"; "" if there is none
	Segments []segment
	sum      float64 // Total as a number
}

// segment is the part of a stack that belongs to one call site of one node.
type segment struct {
	Node, Site  string  // "-" if not known
	Number      int     // index of the node in the legend; selects the color
	Count       float64 // height of the segment: events per message, unless newTracedChart has scaled it
	Status      string  // added or removed since Page.Before; "" if unchanged
	amountLabel string  // unscaled amount, such as "×2" or "4.00 kB"; if "", Label shows Count
}

// Color returns n for the segment's CSS class, node<n>. The third and all later nodes share one color.
func (s segment) Color() int { return min(s.Number, 2) }

// roundingError is the largest count per message, or difference of two, that the page treats as 0.
const roundingError = 0.0005

// Values of segment.Status.
const (
	added   = "added"
	removed = "removed"
)

// Label returns the segment's text: the site without its package and, if there are several nodes, the node.
func (s segment) Label() string {
	if s.Site == "-" {
		return "" // only the total is known, and that is shown above the stack
	}
	text := s.Site[strings.LastIndex(s.Site, ".")+1:]
	if s.Node != "node" && s.Node != "-" {
		text = s.Node + " " + text
	}
	if amount := cmp.Or(s.amountLabel, "×"+formatCount(s.Count)); amount != "×1" {
		text += " " + amount
	}
	return map[string]string{added: "+ ", removed: "− "}[s.Status] + text
}

// newChart returns the chart of the event that title names, such as "Decodes", with a stack for each series of group.
// If before is not nil, each stack marks what was added or removed since before.
func newChart(run, before *verdict.Index, group []verdict.Series, title string) chart {
	metric := strings.ToLower(title) + "/msg"
	c := chart{Title: title, Most: 1}
	for _, series := range group {
		s := stack{Path: series.Label(), Total: notAvailable}
		current, nodes, known := countsByPlace(run, series, metric, verdict.Where{})
		previous, _, knownBefore := countsByPlace(before, series, metric, verdict.Where{})
		if !known || !knownBefore {
			previous = current
		}
		places := maps.Clone(previous)
		maps.Copy(places, current)
		var sum, change, height float64
		for _, p := range slices.SortedFunc(maps.Keys(places), verdict.ComparePlaces) {
			add := func(count float64, status string) {
				if count > roundingError {
					s.Segments = append(s.Segments, segment{Node: p.Node, Site: p.Site, Number: max(0, slices.Index(nodes, p.Node)), Count: count, Status: status})
					height += count
				}
			}
			add(min(current[p], previous[p]), "")
			add(current[p]-previous[p], added)
			add(previous[p]-current[p], removed)
			sum += current[p]
			change = change + current[p] - previous[p]
		}
		if known {
			s.Total, s.sum = formatCount(sum), sum
		}
		if math.Abs(change) > roundingError {
			s.Change = fmt.Sprintf("%+.4g", change)
		}
		c.Most = max(c.Most, height)
		c.Stacks = append(c.Stacks, s)
	}
	return c
}

// countsByPlace breaks a count metric, such as decodes/msg, down by node and call site, and also returns the names of
// the nodes. It uses the run of series with the highest total, so that extra work shows in the report even if only one
// run did it. known is false if r is nil or no valid run counted such events.
func countsByPlace(r *verdict.Index, series verdict.Series, metric string, where verdict.Where) (highest map[verdict.Place]float64, nodes []string, known bool) {
	if r == nil {
		return nil, nil, false
	}
	highestSum := -1.0
	for _, run := range r.RunsOf(series) {
		facts, known := r.FactsBehind(run, metric, where)
		if !known {
			continue
		}
		counts := make(map[verdict.Place]float64)
		sum := 0.0
		for _, f := range facts {
			counts[f.Place] += f.Count
			sum += f.Count
		}
		if sum > highestSum {
			highest = counts
			highestSum = sum
			nodes = nil
			for _, n := range run.Nodes {
				nodes = append(nodes, n.Name)
			}
		}
	}
	return highest, nodes, highest != nil
}

// formatCount formats v like a count per message.
func formatCount(v float64) string { return verdict.FormatValue("decodes/msg", v) }
