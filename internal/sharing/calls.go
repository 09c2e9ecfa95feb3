package sharing

import (
	"fmt"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file carries edges across the calls that can be followed.

// A summary has the edges of a function that its callers can notice.
type summary struct {
	edges       []*edge
	isRecursion bool // the function is still being read, and has no edges so far
}

// summaryOf returns nil for a function without a body.
func (p *program) summaryOf(code *ssa.Function) *summary {
	if s, isKnown := p.summaries[code]; isKnown {
		return s
	}
	if code.Pkg != nil {
		p.build(code.Pkg)
	}
	if code.Blocks == nil {
		return nil
	}
	p.summaries[code] = &summary{isRecursion: true}
	p.summaries[code] = p.graphOf(code).summary()
	return p.summaries[code]
}

func (g *graph) summary() *summary {
	s := &summarizer{graph: g, isAdded: make(map[*place]bool), first: make(map[edge]*edge)}
	// What matters most comes first, because the number of edges is limited.
	for _, k := range []kind{result, released, refilled, written, channel, goroutine, parameter, global, copied, argument} {
		for _, root := range g.roots {
			if root.kind == k {
				s.addRoot(root)
			}
		}
	}
	return &summary{edges: s.edges}
}

type summarizer struct {
	*graph
	edges   []*edge
	isAdded map[*place]bool // roots
	first   map[edge]*edge  // by from and to
}

// addRoot adds the lasting edges from within a root, and from the memory that they lead to.
func (s *summarizer) addRoot(root *place) {
	if s.isAdded[root] {
		return
	}
	s.isAdded[root] = true
	// A caller can reach a result and its own arguments. Any other edge concerns it only if it leads to them.
	isReachable := root.kind == result || (root.kind.isMemory() && root.kind != global)
	for _, p := range root.tree() {
		if p.kind == parameter && s.isAlwaysReplaced(p) {
			s.edges = append(s.edges, &edge{from: p, replaces: true})
		}
		for _, e := range s.lasting(p) {
			key := edge{from: e.from, to: e.to}
			switch {
			case s.first[key] != nil:
				s.first[key].repeats += 1 + e.repeats
			case len(s.edges) < maxEdges && (isReachable || leadsToParameter(e.to, 3)):
				s.first[key] = e
				s.edges = append(s.edges, e)
				s.addRoot(e.to.root())
			}
		}
	}
}

// isAlwaysReplaced reports whether the function stores into a place on each path to a return.
func (g *graph) isAlwaysReplaced(p *place) bool {
	if len(p.edges) == 0 {
		return false
	}
	for _, r := range g.returns {
		if _, isUntouched := g.visible(p, r); isUntouched {
			return false
		}
	}
	return true
}

// leadsToParameter reports whether a place is the caller's, or leads there through a few new objects.
func leadsToParameter(p *place, steps int) bool {
	if p.kind != own || steps == 0 {
		return p.kind == parameter
	}
	for _, inner := range p.tree() {
		for _, e := range inner.edges {
			if e.to != nil && leadsToParameter(e.to, steps-1) {
				return true
			}
		}
	}
	return false
}

// A site is one use of a summary. It translates the callee's places into the caller's.
type site struct {
	*graph
	at     ssa.Instruction
	inputs [][]*place // the arguments, and then the captured variables
	known  map[*place][]*place
}

// apply adds the edges of a callee to its caller.
func (g *graph) apply(callee *summary, inputs [][]*place, at ssa.Instruction) {
	s := site{graph: g, at: at, inputs: inputs, known: make(map[*place][]*place)}
	call, runsNow := at.(*ssa.Call) // unlike go, defer and a callback
	for _, e := range callee.edges {
		if e.from.kind == result {
			if runsNow {
				g.addTo(slot{call, e.from.index}, s.translate(e.to)...)
			}
			continue
		}
		holders := s.translate(e.from)
		if e.replaces {
			if runsNow && isOneVariable(holders) {
				g.link(edge{from: holders[0], at: at, replaces: true})
			}
			continue
		}
		for _, from := range holders {
			for _, to := range s.translate(e.to) {
				g.link(edge{from: from, to: to, at: at, repeats: e.repeats})
			}
		}
	}
}

func (s site) translate(p *place) []*place {
	places, isKnown := s.known[p]
	if isKnown {
		return places
	}
	switch {
	case p.name == pointee:
		places = s.load(s.translate(p.parent), anyPointer, s.at)
	case p.parent != nil:
		places = children(s.translate(p.parent), p.name, p.field)
	case p.kind == parameter:
		places = s.inputs[p.index]
	case p.kind == own && p.isBytes:
		places = []*place{s.newBytes(s.at)}
	case p.born != nil: // the callee's objects of one type become one
		name := p.name
		if v, ok := p.born.(ssa.Value); ok && name == "" {
			name = v.Type().String()
		}
		places = []*place{s.obtained(p.kind, name, s.at)}
	default: // a global variable or a sink
		places = []*place{s.root(rootKey{kind: p.kind, name: p.name})}
	}
	for _, q := range places {
		q.isBytes = q.isBytes || p.isBytes
		q.holdsBytes = q.holdsBytes || p.holdsBytes
		q.isMany = q.isMany || p.isMany
	}
	s.known[p] = places
	return places
}

// makeClosure makes an object that holds the captured variables. A function literal that is not called
// here is taken to run at once, with arguments that its caller only lends:
//
//	db.View(func(row []byte) { found = row })
func (g *graph) makeClosure(c *ssa.MakeClosure) {
	object, code := g.obtained(own, "", c), c.Fn.(*ssa.Function)
	g.add(c, object)
	for i, v := range c.Bindings {
		g.store([]*place{object.child(code.FreeVars[i].Name())}, g.of(v), anyPointer, c)
	}
	isCalled := slices.ContainsFunc(*c.Referrers(), func(user ssa.Instruction) bool { return calls(user, c) })
	if isCalled || code.Parent() == nil { // a method value has no parent
		return
	}
	var inputs [][]*place
	for i := range code.Params {
		inputs = append(inputs, []*place{g.callbackArgument(i, c)})
	}
	g.apply(g.program.summaryOf(code), append(inputs, g.ofEach(c.Bindings)...), c)
}

// callbackArgument returns the memory that other code lends to a function literal or to the body of a loop.
func (g *graph) callbackArgument(index int, at ssa.Instruction) *place {
	return g.root(rootKey{kind: callback, name: fmt.Sprint("a callback's argument ", index+1), index: index, born: at})
}

// calls reports whether an instruction calls a value.
func calls(i ssa.Instruction, function ssa.Value) bool {
	call, ok := i.(ssa.CallInstruction)
	return ok && call.Common().Value == function
}

func (g *graph) call(at ssa.CallInstruction) {
	if call := at.Value(); call != nil && collectionOf(call) != nil {
		g.add(call, g.of(collectionOf(call))...) // next reads what the iterator does
		return
	}
	c := at.Common()
	inputs := g.ofEach(c.Args)
	if closure, ok := c.Value.(*ssa.MakeClosure); ok {
		inputs = append(inputs, g.ofEach(closure.Bindings)...)
	}
	if _, ok := at.(*ssa.Go); ok {
		g.mark(goroutine, slices.Concat(inputs...), at)
	}
	if builtin, ok := c.Value.(*ssa.Builtin); ok {
		g.builtin(builtin.Name(), at)
		return
	}
	callee := g.program.follow(c)
	if callee == nil {
		g.byConvention(at)
		return
	}
	g.apply(callee, inputs, at)
	if call := at.Value(); call != nil {
		g.completeResults(call, callee)
	}
}

// follow returns the summary of the function that a call runs, or nil if the call cannot be followed.
func (p *program) follow(c *ssa.CallCommon) *summary {
	callee := c.StaticCallee()
	if callee == nil {
		return nil
	}
	if callee.Name() == "String" && callee.String() == "(*strings.Builder).String" {
		return nil // a Builder never changes the bytes of a string that it has returned
	}
	return p.summaryOf(callee)
}

// completeResults gives an origin to each slice of bytes for which a summary has none.
func (g *graph) completeResults(call *ssa.Call, callee *summary) {
	for i := range call.Call.Signature().Results().Len() {
		s := slot{call, i}
		if !isBytes(s.typ()) || len(g.targets[s]) > 0 {
			continue
		}
		given := callee.parameterIn(i)
		switch {
		case given >= 0 && given < len(call.Call.Args) && isString(call.Call.Args[given].Type()): // an unsafe cast
			g.addTo(s, g.obtained(foreign, fromString, call))
		case given >= 0 || callee.isRecursion: // encode(nil, m) appends to nil
			g.addTo(s, g.newBytes(call))
		default: // the bytes lie beyond the limits
			g.addTo(s, g.obtained(foreign, resultOf(declaredName(call.Call.StaticCallee())), call))
		}
	}
}

// parameterIn returns the index of a parameter that a function returns as one of its results, or -1.
func (s *summary) parameterIn(resultIndex int) int {
	for _, e := range s.edges {
		if e.from.kind == result && e.from.index == resultIndex && e.to.kind == parameter && e.to.parent == nil {
			return e.to.index
		}
	}
	return -1
}

func resultOf(function string) string { return "the result of " + function }
