package sharing

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file is the model: places, and one relation between them, "this place refers to that one".

// A kind says what the root of a place is.
type kind int

const (
	// These kinds are memory, and say where it comes from.
	allocated kind = iota // during the call
	parameter             // a parameter or a captured variable
	global
	pooled   // from a sync.Pool
	foreign  // from a channel, or from a call that cannot be followed
	callback // the argument with which other code calls a function literal, or that an iterator yields

	// These kinds are the sinks, other than memory, that bytes can go to.
	result
	channel
	goroutine
	argument // an argument of a call that cannot be followed

	// These kinds are actions: what is done to memory.
	written  // changed in place, or appended to
	refilled // its content is started over, as by a read or by x[:0]
	copied
	released // given back to a sync.Pool by Put
	stale    // used through a slice that was taken before a refill
)

func (k kind) isMemory() bool { return k < result }

func (k kind) isAction() bool { return k >= written }

// These limits keep the search linear in the size of a program. What lies beyond them is not seen.
const (
	maxDepth   = 4   // pointers followed from a parameter
	maxTargets = 24  // places that one value may refer to
	maxEdges   = 400 // in a summary
	maxPasses  = 4   // passes over a function; each further one carries the edges once more around a loop
)

// A place is an object, a field of one, or what such a field referred to when the call began. All
// elements of an array or a map are one place. A struct value is the place that it was read from.
// Places form trees: a field, or what a field referred to, is a child, and a place without a parent is a root.
type place struct {
	kind     kind
	parent   *place          // nil for a root
	name     string          // the name of the root or field, or the constant pointee
	field    *types.Var      // nil unless the place is a declared field
	index    int             // the position of a parameter or a result
	producer ssa.Instruction // the instruction that allocates or obtains a root, if any

	isBytes       bool // some value that refers to the place is a slice of bytes
	holdsBytes    bool // some value that refers to the place is a slice of bytes, or leads to one
	standsForMany bool // the place stands for several objects, so a store adds an edge and replaces none

	children []*place
	edges    []*edge
}

// pointee is the name of the place that its parent referred to when the call began.
const pointee = "*"

// An edge says that the place from refers to the place to, once the instruction at has run.
type edge struct {
	from, to *place // to is nil if replaces is set
	at       ssa.Instruction
	replaces bool // the instruction overwrites from, which ends its earlier edges
	repeats  int  // how many further edges of a callee, with the same ends, this edge stands for
}

// child returns the child of p with a name, and creates it on first use.
func (p *place) child(name string) *place {
	for _, c := range p.children {
		if c.name == name {
			return c
		}
	}
	c := &place{kind: p.kind, name: name, parent: p}
	p.children = append(p.children, c)
	return c
}

func (p *place) root() *place {
	for p.parent != nil {
		p = p.parent
	}
	return p
}

// isWithin reports whether p is outer, or is reached from it.
func (p *place) isWithin(outer *place) bool {
	for ; p != nil; p = p.parent {
		if p == outer {
			return true
		}
	}
	return false
}

// isElement reports whether p is in a slice, an array or a map.
func (p *place) isElement() bool {
	for ; p != nil; p = p.parent {
		if p.standsForMany {
			return true
		}
	}
	return false
}

// depth counts the pointers on the way from the root.
func (p *place) depth() (n int) {
	for ; p != nil; p = p.parent {
		if p.name == pointee {
			n++
		}
	}
	return n
}

// lastField returns the name of the last field on the way from the root, or "".
func (p *place) lastField() string {
	for ; p.parent != nil; p = p.parent {
		if p.name != pointee {
			return p.name
		}
	}
	return ""
}

// subtree returns p and all places within it.
func (p *place) subtree() []*place {
	all := []*place{p}
	for _, c := range p.children {
		all = append(all, c.subtree()...)
	}
	return all
}

// edgesTo returns the edges from within p to a target.
func (p *place) edgesTo(target *place) (edges []*edge) {
	for _, inner := range p.subtree() {
		for _, e := range inner.edges {
			if e.to == target {
				edges = append(edges, e)
			}
		}
	}
	return edges
}

// seenAs records that a value of some type refers to p, and returns p.
func (p *place) seenAs(t types.Type) *place {
	p.isBytes = p.isBytes || isBytes(t)
	p.holdsBytes = p.holdsBytes || holdsBytes(t)
	return p
}

// children returns the named child of each of places. field is its declaration, or nil.
func children(places []*place, name string, field *types.Var) (inner []*place) {
	for _, p := range places {
		if !p.isBytes { // bytes that package unsafe has cast to a struct stay the same place
			p = p.child(name)
			p.field = field
		}
		inner = append(inner, p)
	}
	return inner
}

// elements returns the places of the elements of some slices, arrays or maps. A collection and its elements are
// one place, so it only sets standsForMany.
func elements(places []*place) []*place {
	for _, p := range places {
		p.standsForMany = true
	}
	return places
}

// distinct returns places without duplicates, and at most maxTargets of them.
func distinct(places []*place) (kept []*place) {
	for _, p := range places {
		if len(kept) < maxTargets && !slices.Contains(kept, p) {
			kept = append(kept, p)
		}
	}
	return kept
}
