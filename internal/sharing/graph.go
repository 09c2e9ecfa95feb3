package sharing

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// A graph has the places that each value of one function may refer to, and the edges between them.
type graph struct {
	order
	program *program

	targets  map[slot][]*place
	roots    []*place // in the order of their first use, which is alike on both sides
	rootsBy  map[rootKey]*place
	hasGrown bool // the current pass has added a target or an edge

	allMentions []*ssa.DebugRef                     // see mentions
	staleAfter  map[ssa.Instruction]ssa.Instruction // for each stale use, the refill before it
}

// A slot is a value, or one part of a tuple.
type slot struct {
	value ssa.Value
	index int
}

func (s slot) typ() types.Type {
	if tuple, ok := s.value.Type().(*types.Tuple); ok {
		return tuple.At(s.index).Type()
	}
	return s.value.Type()
}

// A rootKey has the fields of a [place] that identify a root.
type rootKey struct {
	kind  kind
	name  string
	index int
	born  ssa.Instruction
}

// graphOf reads a function that has a body.
func (p *program) graphOf(code *ssa.Function) *graph {
	g := &graph{order: orderOf(code), program: p, targets: make(map[slot][]*place), rootsBy: make(map[rootKey]*place)}
	for i, v := range code.Params {
		g.add(v, g.root(rootKey{kind: parameter, name: v.Name(), index: i}))
	}
	for i, v := range code.FreeVars {
		g.add(v, g.root(rootKey{kind: parameter, name: v.Name(), index: len(code.Params) + i}))
	}

	blocks := g.sortedBlocks()
	for range maxPasses {
		g.hasGrown = false
		for _, b := range blocks {
			for _, instruction := range b.Instrs {
				g.read(instruction)
			}
		}
		if !g.hasLoop || !g.hasGrown {
			break
		}
	}
	return g
}

func (g *graph) root(key rootKey) *place {
	if g.rootsBy[key] == nil {
		g.rootsBy[key] = &place{kind: key.kind, name: key.name, index: key.index, born: key.born}
		g.roots = append(g.roots, g.rootsBy[key])
	}
	return g.rootsBy[key]
}

// obtained returns the memory that an instruction makes or obtains.
func (g *graph) obtained(k kind, name string, at ssa.Instruction) *place {
	return g.root(rootKey{kind: k, name: name, born: at})
}

// newBytes returns the bytes that an instruction allocates.
func (g *graph) newBytes(at ssa.Instruction) *place {
	p := g.obtained(own, "bytes", at)
	p.isBytes = true
	return p
}

// of returns the places that a value may refer to.
func (g *graph) of(v ssa.Value) []*place {
	if variable, ok := v.(*ssa.Global); ok {
		return []*place{g.root(rootKey{kind: global, name: variable.String()}).seenAs(variable.Type())}
	}
	return g.targets[slot{v, 0}]
}

func (g *graph) ofEach(values []ssa.Value) (places [][]*place) {
	for _, v := range values {
		places = append(places, g.of(v))
	}
	return places
}

// add records that a value may refer to some places.
func (g *graph) add(v ssa.Value, places ...*place) { g.addTo(slot{v, 0}, places...) }

func (g *graph) addTo(s slot, places ...*place) {
	if len(places) == 0 || !refers(s.typ()) {
		return
	}
	for _, p := range places {
		if known := g.targets[s]; len(known) < maxTargets && !slices.Contains(known, p) {
			g.targets[s] = append(known, p.seenAs(s.typ()))
			g.hasGrown = true
		}
	}
}

func (g *graph) link(e edge) {
	for _, old := range e.from.edges {
		if old.to == e.to && old.at == e.at {
			return
		}
	}
	e.from.edges = append(e.from.edges, &e)
	g.hasGrown = true
}

// mark records that some places go to a channel or a goroutine, or that something is done to them.
func (g *graph) mark(k kind, places []*place, at ssa.Instruction) {
	g.send(rootKey{kind: k}, places, at)
}

// marked returns the edges that mark has recorded.
func (g *graph) marked(k kind) []*edge {
	if root := g.rootsBy[rootKey{kind: k}]; root != nil {
		return root.edges
	}
	return nil
}

// send records that some places go to a sink that is not memory.
func (g *graph) send(sink rootKey, places []*place, at ssa.Instruction) {
	for _, p := range places {
		g.link(edge{from: g.root(sink), to: p, at: at})
	}
}

// load returns what a value of a type refers to, if it is read from some places.
func (g *graph) load(from []*place, t types.Type, at ssa.Instruction) (places []*place) {
	if !refers(t) {
		return nil
	}
	switch t.Underlying().(type) {
	case *types.Struct, *types.Array:
		return from
	}
	for _, p := range from {
		edges, isUntouched := g.visible(p, at)
		for _, e := range edges {
			places = append(places, e.to)
		}
		// Older memory had content before the call. A string in it is taken to be immutable.
		if isUntouched && p.kind != own && p.depth() < maxDepth && !isString(t) {
			places = append(places, p.child(pointee).seenAs(t))
		}
	}
	return distinct(places)
}

// store records that a value of a type, which refers to some places, is written into others.
func (g *graph) store(into, places []*place, t types.Type, at ssa.Instruction) {
	if !refers(t) {
		return
	}
	switch t := t.Underlying().(type) {
	case *types.Struct:
		for field := range t.Fields() {
			if refers(field.Type()) {
				content := g.load(children(places, field.Name(), field), field.Type(), at)
				g.store(children(into, field.Name(), field), content, field.Type(), at)
			}
		}
	case *types.Array:
		g.store(elements(into), g.load(places, t.Elem(), at), t.Elem(), at)
	default:
		if isOneVariable(into) {
			g.link(edge{from: into[0], at: at, replaces: true})
		}
		for _, from := range into {
			for _, to := range places {
				g.link(edge{from: from, to: to, at: at})
			}
		}
	}
}

// isOneVariable reports whether a store into some places surely ends what they referred to.
func isOneVariable(places []*place) bool { return len(places) == 1 && !places[0].isElement() }

// visible returns the edges of a place that an instruction may see, and whether it may see what was
// there when the call began.
func (g *graph) visible(p *place, at ssa.Instruction) (edges []*edge, isUntouched bool) {
	var last ssa.Instruction // the latest store that replaces, on every path
	for _, e := range p.edges {
		if e.replaces && g.dominates(e.at, at) && (last == nil || g.dominates(last, e.at)) {
			last = e.at
		}
	}
	for _, e := range p.edges {
		isReplaced := last != nil && e.at != last && (g.dominates(e.at, last) || !g.reaches(last, e.at))
		if e.to != nil && !isReplaced && g.reaches(e.at, at) {
			edges = append(edges, e)
		}
	}
	return edges, last == nil
}

// lasting returns the edges of a place that may hold when the function returns.
func (g *graph) lasting(p *place) (edges []*edge) {
	if len(p.edges) == 0 {
		return nil
	}
	canLose := len(g.returns) > 0 && slices.ContainsFunc(p.edges, func(e *edge) bool { return e.replaces })
	holds := make(map[*edge]bool)
	if canLose {
		for _, r := range g.returns {
			visible, _ := g.visible(p, r)
			for _, e := range visible {
				holds[e] = true
			}
		}
	}
	for _, e := range p.edges {
		if e.to != nil && (!canLose || holds[e]) {
			edges = append(edges, e)
		}
	}
	return edges
}

// isInput reports whether a place is a parameter itself, and no receiver or captured variable.
func (g *graph) isInput(p *place) bool {
	isReceiver := p.index == 0 && g.code.Signature.Recv() != nil
	return p.kind == parameter && p.parent == nil && p.index < len(g.code.Params) && !isReceiver
}
