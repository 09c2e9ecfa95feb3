package sharing

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file defines the points-to graph. Its nodes are places, and an edge says that one place refers to another.

// A kind classifies a root place. All places below a root have the root's kind.
type kind int

const (
	// These kinds are memory, classified by where it comes from.
	allocated kind = iota // allocated during the call of the function
	parameter             // a parameter or a captured variable
	global
	pooled   // from a sync.Pool
	foreign  // from a channel, or from a callee whose code the search cannot read
	callback // an argument that other code passes to a function literal, or a value that an iterator yields

	// These kinds are destinations of bytes, or sinks, other than memory. A sink has an edge to the bytes that it gets.
	result
	channel
	goroutine
	argument // an argument of a callee whose code the search cannot read

	// These kinds are actions. The place of an action has an edge to each piece of memory that the action is done to.
	written  // changed in place, or appended to
	refilled // overwritten from the start, as by a Read or after x[:0]
	copied
	released // given back to a sync.Pool by Put
	stale    // used through a slice that was taken before a refill
)

func (k kind) isMemory() bool { return k < result }

func (k kind) isAction() bool { return k >= written }

// These limits keep the search linear in the size of a program. The search misses any sharing beyond them.
const (
	maxDepth   = 4   // pointers followed from a parameter
	maxTargets = 24  // places that one value may refer to
	maxEdges   = 400 // edges in the summary of a function
	maxPasses  = 4   // passes over a function; each extra pass covers one more iteration of its loops
)

// A place is an object, a field of an object, or the memory that such a field referred to when the function was called.
// One place represents all elements of an array or a map. A struct value has no place of its own: it is represented by
// the place that it was read from. Places form trees. A field is a child of its object, and the memory that the field
// referred to is a child of the field. A place without a parent is a root.
type place struct {
	kind     kind
	parent   *place          // nil for a root
	name     string          // the name of the root or field; for what a field referred to, the constant pointee
	field    *types.Var      // nil unless the place is a declared field
	index    int             // the position of a parameter or a result
	producer ssa.Instruction // the instruction that allocates or obtains a root, if any

	isBytes       bool // some value that refers to the place is a slice of bytes
	holdsBytes    bool // some value that refers to the place is a slice of bytes, or leads to one
	isRawBytes    bool // some value that refers to the place is a *sql.RawBytes
	standsForMany bool // the place stands for several objects, so a store adds an edge and replaces none

	children []*place
	edges    []*edge
}

// pointee is the name of a special child place. That child stands for the memory that its parent referred to when the
// function was called.
const pointee = "*"

// An edge says that one place refers to another: e.from refers to e.to once the instruction e.at has run.
type edge struct {
	from, to *place // to is nil if replaces is set
	at       ssa.Instruction
	replaces bool // the instruction overwrites from, so the earlier edges of from no longer hold
	repeats  int  // how many more edges with the same from and to a callee had; its summary merges them into this one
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

// isWithin reports whether p is outer or a descendant of outer.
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

// depth returns the number of pointers that are followed on the way from the root to p.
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

// edgesTo returns the edges that lead from p or its descendants to target.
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

// recordType updates isBytes, holdsBytes and isRawBytes for a value of type t that refers to p. It returns p.
func (p *place) recordType(t types.Type) *place {
	p.isBytes = p.isBytes || isBytes(t)
	p.holdsBytes = p.holdsBytes || holdsBytes(t)
	p.isRawBytes = p.isRawBytes || isNamed(pointedTo(t), "database/sql", "RawBytes")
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

// elements returns the places for the elements of the given slices, arrays or maps. A collection and its elements
// share one place, so elements just sets standsForMany and returns its argument.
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
