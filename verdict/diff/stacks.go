package diff

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// stacks are the call stacks of one event in one run.
type stacks struct {
	source  verdict.Source
	chains  []verdict.Chain
	divisor float64 // dividing the chains' figures by it gives figures per message, or per run of unit tests
}

// stacksOf returns the call stacks of one kind of event in run, which belongs to side.
func (c *comparison) stacksOf(side *verdict.Index, run verdict.Run, kind event.Kind) stacks {
	if c.chainCache[side] == nil {
		c.chainCache[side] = make(map[verdict.Series][]verdict.Chain)
		for _, chain := range side.Chains {
			c.chainCache[side][chain.Series] = append(c.chainCache[side][chain.Series], chain)
		}
	}
	isUnrelated := func(chain verdict.Chain) bool { return chain.Run != run.Number || event.Of(chain.Event) != kind }
	return stacks{run.Source, slices.DeleteFunc(slices.Clone(c.chainCache[side][run.Series]), isUnrelated), float64(max(run.Estimated, 1))}
}

// A step is a stack frame in own code, which is the code of the traced program's modules as opposed to its libraries.
// The call site is a step even if it is in a library.
type step struct {
	verdict.Call
	text       string // source text of the line
	commonLine string // the line's position in the source of the run with less work; "" if only one run has the line
}

// A route sums the call stacks that pass through the same lines of own code, in the two runs from before and after the
// change. Its steps go from the call site outwards.
type route struct {
	steps  []step
	work   [2]rule.Amount // [0] is from the run with less work in total, and [1] from the run with more
	excess float64        // work[1] minus work[0], less the part that cancelMovedWork has cancelled
}

// key concatenates the results of stepKey for the first depth steps of r.
func (r *route) key(stepKey func(step) string, depth int) string {
	var key strings.Builder
	for _, s := range r.steps[:min(depth, len(r.steps))] {
		key.WriteString(stepKey(s) + "\n")
	}
	return key.String()
}

// deltaKey returns the size of the difference between r.work[0] and r.work[1] as a key. The old and the new version of
// an edited line have the same key if their work is the same, which tells the edited line from a new line beside it.
func (r *route) deltaKey() string {
	return fmt.Sprintf("%.1f %.0f", math.Abs(r.work[1].Count-r.work[0].Count), math.Abs(r.work[1].Bytes-r.work[0].Bytes))
}

// partsByLine divides delta, the change of an event's total, among the source lines that are responsible for it. For a
// rise those are lines of after. For a fall they are lines of before, and "new" here and below means removed.
//
// It first matches the call stacks of before and after that consist of the same unchanged lines. Lines are also edited
// and moved, so it then matches the remaining stacks by a series of ever looser keys. The work that is still unmatched
// is the change, and each stack's part of it is attributed to the stack's innermost new line.
func partsByLine(before, after stacks, measure rule.Measure, delta float64) (parts []part) {
	less, more := before, after
	if delta < 0 {
		less, more = after, before
	}
	routes := routesOf(less, more, measure)
	const allSteps = 1 << 30
	text := func(s step) string { return cmp.Or(s.text, s.Function) }
	editedKey := func(r *route) string {
		return r.key(func(s step) string { return s.Function + s.commonLine }, allSteps)
	}
	replacements := make(map[string]bool) // new lines that do the work of old ones
	for _, keyOf := range []func(*route) string{
		func(r *route) string { return r.key(text, allSteps) },       // moved, or in a renamed function
		func(r *route) string { return editedKey(r) + r.deltaKey() }, // edited, with the same work as before
		editedKey,
		func(r *route) string { return r.key(text, 2) }, // called from elsewhere
		func(r *route) string { return r.key(text, 1) },
		func(r *route) string { return r.key(func(s step) string { return s.Function }, allSteps) },
	} {
		groups := make(map[string][]*route)
		for _, r := range routes {
			groups[keyOf(r)] = append(groups[keyOf(r)], r)
		}
		for _, group := range groups {
			cancelMovedWork(group, replacements)
		}
	}

	hadWork := make(map[string]bool) // lines that are in a call stack of the run with less work
	for _, r := range routes {
		for _, s := range r.steps {
			hadWork[s.commonLine] = hadWork[s.commonLine] || r.work[0].Count > 0
		}
	}
	lines := make(map[string]part)
	for _, r := range routes {
		if r.excess <= 0 {
			continue
		}
		s := r.blamedStep(replacements, hadWork)
		share := r.excess / (measure.Of(r.work[1]) - measure.Of(r.work[0]))
		p := lines[s.Line]
		p.site, p.lines = s.Function, []string{s.Line}
		p.before = p.before.Plus(r.work[0], share)
		p.after = p.after.Plus(r.work[1], share)
		lines[s.Line] = p
	}
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		p := lines[line]
		if delta < 0 {
			p.before, p.after = p.after, p.before
		}
		parts = append(parts, p)
	}
	return parts
}

// routesOf groups the call stacks of two runs into routes. less is the run with less work in total.
func routesOf(less, more stacks, measure rule.Measure) (routes []*route) {
	aligned := newAlignment(less.source, more.source)
	known := make(map[string]*route)
	for side, sideStacks := range []stacks{less, more} {
		for _, c := range sideStacks.chains {
			r := new(route)
			for _, frame := range c.Frames[max(0, slices.Index(c.Frames, c.Site+" "+c.Line)):] {
				function, line, _ := strings.Cut(frame, " ")
				if text, own := sideStacks.source.Texts[line]; own {
					call := verdict.Call{Function: function, Line: line}
					r.steps = append(r.steps, step{call, text, aligned.positionInFirst(side, line)})
				} else if len(r.steps) == 0 {
					r.steps = []step{{Call: verdict.Call{Function: function, Line: line}, commonLine: line}}
				}
			}
			key := r.key(func(s step) string { return cmp.Or(s.commonLine, "-+"[side:side+1]+s.Line) }, len(r.steps))
			if known[key] == nil {
				known[key] = r
				routes = append(routes, r)
			}
			known[key].steps = r.steps
			known[key].work[side] = known[key].work[side].Plus(amountOf(c), 1/sideStacks.divisor)
		}
	}
	for _, r := range routes {
		r.excess = measure.Of(r.work[1]) - measure.Of(r.work[0])
	}
	return routes
}

// cancelMovedWork treats work that some routes in group lost and others gained as moved, and removes it from their
// excess. It adds the lines of the routes that gained to replacements. It does nothing if several routes gained and
// together gained clearly more than was lost, because it cannot tell which of them has the new work.
func cancelMovedWork(group []*route, replacements map[string]bool) {
	gains, losses := 0.0, 0.0
	gainers := 0
	for _, r := range group {
		gains += max(0, r.excess)
		losses += max(0, -r.excess)
		if r.excess > 0 {
			gainers++
		}
	}
	offset := min(gains, losses)
	if offset == 0 || gainers > 1 && offset < (1-minMajorShare)*gains {
		return
	}
	for _, r := range group {
		if r.excess < 0 {
			r.excess *= 1 - offset/losses
		} else if r.excess > 0 {
			r.excess *= 1 - offset/gains
			for _, s := range r.steps {
				replacements[s.Line] = true
			}
		}
	}
}

// blamedStep returns the step to which the excess of r is attributed: the innermost new line, preferably one that is
// not in replacements. If r has no new line, a condition or a loop has changed elsewhere. blamedStep then returns the
// innermost line that is not in hadWork, or else the call site.
func (r *route) blamedStep(replacements, hadWork map[string]bool) step {
	for _, fits := range []func(step) bool{
		func(s step) bool { return s.commonLine == "" && !replacements[s.Line] },
		func(s step) bool { return s.commonLine == "" },
		func(s step) bool { return !hadWork[s.commonLine] },
	} {
		if at := slices.IndexFunc(r.steps, fits); at >= 0 {
			return r.steps[at]
		}
	}
	return r.steps[0]
}
