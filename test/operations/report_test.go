package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/relay"
)

// A tally counts operations and what was checked.
type tally map[string]int

// Keys of a tally, besides the operations.
const (
	acknowledged  = "messages acknowledged"
	heldNowhere   = "of these, in no surviving archive"
	gossipChecked = "arrivals by gossip checked"
	gossipExcused = "counted drops behind a forwarder"
	rowsCompared  = "archived messages compared"

	overloadRefused = "calls refused in overloads"
	wholeQueries    = "whole queries beside failed reads"
	failedQueries   = "queries that failed reads ended"
)

func (t tally) add(other tally) {
	for name, n := range other {
		t[name] += n
	}
}

func (t tally) String() string {
	var b strings.Builder
	for _, op := range operations {
		fmt.Fprintf(&b, "%9d  %s\n", t[string(op)], op)
	}
	for _, name := range []string{
		acknowledged, heldNowhere, gossipChecked, gossipExcused, rowsCompared, overloadRefused, wholeQueries, failedQueries,
	} {
		fmt.Fprintf(&b, "%9d  %s\n", t[name], name)
	}
	return b.String()
}

const (
	maxReportNodes    = 4
	maxReportLogLines = 15
)

// report explains why a run has failed.
func (c *cluster) report(err error) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d failed:\n%v\n\n%v\nprogress:\n", c.seed, err, c.plan)
	for _, line := range c.journal.last(noNode, 2*len(c.steps)+2) {
		fmt.Fprintln(&b, line)
	}
	nodes := problemNodes(err)
	for _, n := range nodes[:min(len(nodes), maxReportNodes)] {
		fmt.Fprintf(&b, "\nn%d in its latest run:\n", n)
		if m := c.members[n]; m.node != nil {
			b.WriteString(m.counts().String())
		}
		for _, line := range c.journal.last(n, maxReportLogLines) {
			fmt.Fprintln(&b, line)
		}
	}
	fmt.Fprintf(&b, "\nto repeat it: make operations FIRST=%d SEEDS=1 ROUTING=%s", c.seed, routingName(c.seed))
	var names []string
	for _, m := range c.members {
		names = append(names, m.id.String(), fmt.Sprint("n", m.index))
	}
	return strings.NewReplacer(names...).Replace(b.String())
}

// problemNodes returns the node of each problem in err, without duplicates.
func problemNodes(err error) (nodes []int) {
	switch e := err.(type) {
	case problem:
		return []int{e.node}
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			for _, n := range problemNodes(part) {
				if !slices.Contains(nodes, n) {
					nodes = append(nodes, n)
				}
			}
		}
	}
	return nodes
}

func (c runCounts) String() string {
	var b strings.Builder
	for _, s := range c.relay {
		fmt.Fprintf(&b, "  %s: mesh %d, published %d, received %d, duplicates %d, recovered %d, delivered %d, known %d, sent %d, written %d, send dropped %d",
			s.Topic, s.Mesh, s.Published, s.Received, s.Duplicates, s.Recovered, s.Delivered, s.Known, s.Sent, s.Written, s.SendDropped)
		for cause, n := range s.Causes {
			if n > 0 {
				fmt.Fprintf(&b, ", %v %d", relay.Cause(cause), n)
			}
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(&b, "  archive: %+v\n  sync: %+v\n", c.archive, c.sync)
	return b.String()
}
