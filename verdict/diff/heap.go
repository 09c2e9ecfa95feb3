package diff

import (
	"fmt"

	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/verdict"
)

// addHeapGrowths adds a problem with the verdict WORSE for each of growths, or a note if the user has accepted it.
func (r *Result) addHeapGrowths(growths []verdict.HeapGrowth) {
	for _, g := range growths {
		perMessage := verdict.FormatValue("B/op", g.Rise.Bytes/float64(g.Rise.Iterations))
		sentence := fmt.Sprintf("%s %s, and the live heap of %s grows by about %s per message",
			g.Line.At, g.Finding, g.Rise.Benchmark, perMessage)
		if g.Accepted != "" {
			r.Notes = append(r.Notes, sentence+"; accepted, because "+g.Accepted)
			continue
		}
		p := newProblem(outcome.GrowingHeap, sentence+". A small part keeps its whole buffer alive, so copy the part that you keep.")
		p.ID = g.ID
		p.Lines = []string{g.Line.At}
		r.Problems = append(r.Problems, p)
	}
}

// noteAcceptedHeapRises adds a note for each of accepted with which the live heap rose. The reason for accepting the
// line may be older than the rise.
func (r *Result) noteAcceptedHeapRises(accepted []verdict.AliasCopy) {
	for _, c := range accepted {
		if c.HeapRise.Bytes > 0 {
			r.Notes = append(r.Notes, fmt.Sprintf("%s %s, and %s", c.Line.At, findingClause(c), describeHeapRise(c.HeapRise)))
		}
	}
}

func describeHeapRise(rise verdict.HeapRise) string {
	return fmt.Sprintf("the live heap of %s rose by about %s in all", rise.Benchmark, verdict.FormatValue("B/op", rise.Bytes))
}

// pinningSentence says whether the bytes of c keep a large buffer alive. It is empty or ends with a space.
func pinningSentence(c verdict.AliasCopy) string {
	switch {
	case c.HeapRise.Bytes > 0:
		return "These bytes keep large buffers alive: " + describeHeapRise(c.HeapRise) + ". "
	case c.MayPin:
		return "These bytes are a small part of a large buffer, and whoever keeps them keeps all of it alive. "
	}
	return ""
}
