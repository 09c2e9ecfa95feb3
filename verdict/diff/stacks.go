package diff

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// stacks are the call stacks of one event in one run.
type stacks struct {
	source   verdict.Source
	chains   []verdict.Chain
	messages float64 // by which the chains are still to be divided
}

// stacksOf returns the stacks of a run of one side.
func (c *comparison) stacksOf(side *verdict.Index, run verdict.Run, kind event.Kind) stacks {
	if c.chains[side] == nil {
		c.chains[side] = make(map[verdict.Series][]verdict.Chain)
		for _, chain := range side.Chains {
			c.chains[side][chain.Series] = append(c.chains[side][chain.Series], chain)
		}
	}
	other := func(chain verdict.Chain) bool { return chain.Run != run.Number || event.Of(chain.Event) != kind }
	return stacks{run.Source, slices.DeleteFunc(slices.Clone(c.chains[side][run.Series]), other), float64(max(run.Estimated, 1))}
}

// step is a call in own code, or the call site of a stack that has none.
type step struct {
	verdict.Call
	text string
	kept string // the line's name on the side with less work; "" if only its own side has it
}

// route is the own part of some call stacks, from the call site outwards.
type route struct {
	steps  []step
	work   [2]rule.Amount // on the side with less work, and on the other
	excess float64        // of the side with more, as far as no other route has lost as much
}

func (r *route) key(of func(step) string, depth int) string {
	var key strings.Builder
	for _, s := range r.steps[:min(depth, len(r.steps))] {
		key.WriteString(of(s) + "\n")
	}
	return key.String()
}

// amount names the work that one side has more of. It tells an edited line from a new one beside it.
func (r *route) amount() string {
	return fmt.Sprintf("%.1f %.0f", math.Abs(r.work[1].Count-r.work[0].Count), math.Abs(r.work[1].Bytes-r.work[0].Bytes))
}

// partsByLine returns the source lines behind a change of delta: of a rise those after it, of a
// fall those before it.
//
// It aligns the two sources, and pairs the call stacks that consist of the same lines. What is left
// over is paired by ever weaker likeness, because lines are also edited and moved. Stacks that are
// left then are the change, and each is named by its innermost new line.
func partsByLine(before, after stacks, by rule.Measure, delta float64) (parts []part) {
	less, more := before, after
	if delta < 0 {
		less, more = after, before
	}
	routes := routesOf(less, more, by)
	const all = 1 << 30
	text := func(s step) string { return cmp.Or(s.text, s.Function) }
	edited := func(r *route) string { return r.key(func(s step) string { return s.Function + s.kept }, all) }
	carried := make(map[string]bool) // new lines that do the work of old ones
	for _, like := range []func(*route) string{
		func(r *route) string { return r.key(text, all) },       // moved, or in a renamed function
		func(r *route) string { return edited(r) + r.amount() }, // edited, with the same work as before
		edited,
		func(r *route) string { return r.key(text, 2) }, // called from elsewhere
		func(r *route) string { return r.key(text, 1) },
		func(r *route) string { return r.key(func(s step) string { return s.Function }, all) },
	} {
		groups := make(map[string][]*route)
		for _, r := range routes {
			groups[like(r)] = append(groups[like(r)], r)
		}
		for _, group := range groups {
			settle(group, carried)
		}
	}

	ran := make(map[string]bool) // lines in stacks of the side with less
	for _, r := range routes {
		for _, s := range r.steps {
			ran[s.kept] = ran[s.kept] || r.work[0].Count > 0
		}
	}
	lines := make(map[string]part)
	for _, r := range routes {
		if r.excess <= 0 {
			continue
		}
		s, share := r.cause(carried, ran), r.excess/(by.Of(r.work[1])-by.Of(r.work[0]))
		p := lines[s.Line]
		p.site, p.lines = s.Function, []string{s.Line}
		p.was = p.was.Plus(r.work[0], share)
		p.is = p.is.Plus(r.work[1], share)
		lines[s.Line] = p
	}
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		p := lines[line]
		if delta < 0 {
			p.was, p.is = p.is, p.was
		}
		parts = append(parts, p)
	}
	return parts
}

// routesOf adds up the stacks of both sides by their own lines.
func routesOf(less, more stacks, by rule.Measure) (routes []*route) {
	aligned := newAlignment(less.source, more.source)
	known := make(map[string]*route)
	for side, of := range []stacks{less, more} {
		for _, c := range of.chains {
			r := new(route)
			for _, frame := range c.Frames[max(0, slices.Index(c.Frames, c.Site+" "+c.Line)):] {
				function, line, _ := strings.Cut(frame, " ")
				if text, own := of.source.Texts[line]; own {
					r.steps = append(r.steps, step{verdict.Call{Function: function, Line: line}, text, aligned.inFirst(side, line)})
				} else if len(r.steps) == 0 {
					r.steps = []step{{Call: verdict.Call{Function: function, Line: line}, kept: line}}
				}
			}
			key := r.key(func(s step) string { return cmp.Or(s.kept, "-+"[side:side+1]+s.Line) }, len(r.steps))
			if known[key] == nil {
				known[key], routes = r, append(routes, r)
			}
			known[key].steps = r.steps
			known[key].work[side] = known[key].work[side].Plus(amountOf(c), 1/of.messages)
		}
	}
	for _, r := range routes {
		r.excess = by.Of(r.work[1]) - by.Of(r.work[0])
	}
	return routes
}

// settle sets the losses of like routes against their gains. It leaves them alone if that would
// mean choosing which of several routes is the new one.
func settle(group []*route, carried map[string]bool) {
	gains, losses, gainers := 0.0, 0.0, 0
	for _, r := range group {
		if gains, losses = gains+max(0, r.excess), losses+max(0, -r.excess); r.excess > 0 {
			gainers++
		}
	}
	both := min(gains, losses)
	if both == 0 || gainers > 1 && both < (1-leastShare)*gains {
		return
	}
	for _, r := range group {
		if r.excess < 0 {
			r.excess *= 1 - both/losses
		} else if r.excess > 0 {
			r.excess *= 1 - both/gains
			for _, s := range r.steps {
				carried[s.Line] = true
			}
		}
	}
}

// cause returns the innermost new line of a route. If all its lines are old, a condition or a loop
// has changed elsewhere, and it returns the innermost line that did no such work, or the call site.
func (r *route) cause(carried, ran map[string]bool) step {
	for _, fits := range []func(step) bool{
		func(s step) bool { return s.kept == "" && !carried[s.Line] },
		func(s step) bool { return s.kept == "" },
		func(s step) bool { return !ran[s.kept] },
	} {
		if at := slices.IndexFunc(r.steps, fits); at >= 0 {
			return r.steps[at]
		}
	}
	return r.steps[0]
}
