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
	// These are memory, by where it comes from.
	own       kind = iota // allocated during the call
	parameter             // or a captured variable
	global
	pooled   // from a sync.Pool
	foreign  // from a channel, or from a call that cannot be followed
	callback // the argument with which other code calls a function literal, or that an iterator yields

	// These are where memory goes, besides other memory.
	result
	channel
	goroutine
	argument // of a call that cannot be followed

	// These are what is done to memory.
	written  // it is changed in place, or appended to
	refilled // it is begun anew, by a read or by x[:0]
	copied
	released // by Put
	stale    // it is used through a slice that was taken before a refill
)

func (k kind) isMemory() bool { return k < result }

func (k kind) isAction() bool { return k >= written }

// These limits keep the search linear in the size of a program. What lies beyond them is not seen.
const (
	maxDepth   = 4   // pointers followed from a parameter
	maxTargets = 24  // places that one value may refer to
	maxEdges   = 400 // in a summary
	maxPasses  = 4   // over a function; each further one carries the edges once more around a loop
)

// A place is an object, a field of one, or what such a field referred to when the call began. All
// elements of an array or a map are one place. A struct value is the place that it was read from.
type place struct {
	kind   kind
	parent *place          // nil for a root
	name   string          // of a root or a field, or pointee
	field  *types.Var      // if it is a declared field
	index  int             // of a parameter or a result
	born   ssa.Instruction // of a root that the call has made or obtained

	isBytes    bool // some value that refers to it is a slice of bytes
	holdsBytes bool // some value that refers to it is one, or leads to one
	isMany     bool // it stands for several objects, so a store adds an edge and replaces none

	children []*place
	edges    []*edge
}

// pointee is the name of the place that its parent referred to when the call began.
const pointee = "*"

// An edge says that one place refers to another since an instruction.
type edge struct {
	from, to *place // to is nil in an edge that replaces
	at       ssa.Instruction
	replaces bool // the instruction ends the earlier edges of from
	repeats  int  // how many more edges of a callee it stands for
}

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
		if p.isMany {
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

// tree returns a place and all that are within it.
func (p *place) tree() []*place {
	all := []*place{p}
	for _, c := range p.children {
		all = append(all, c.tree()...)
	}
	return all
}

// edgesTo returns the edges from within p to a target.
func (p *place) edgesTo(target *place) (edges []*edge) {
	for _, inner := range p.tree() {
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

// children returns the child with a name of each of some places.
func children(places []*place, name string, field *types.Var) (inner []*place) {
	for _, p := range places {
		if !p.isBytes { // bytes that package unsafe has made a struct stay the same bytes
			p = p.child(name)
			p.field = field
		}
		inner = append(inner, p)
	}
	return inner
}

// elements returns the elements of some slices, arrays or maps, which are those places themselves.
func elements(places []*place) []*place {
	for _, p := range places {
		p.isMany = true
	}
	return places
}

func distinct(places []*place) (kept []*place) {
	for _, p := range places {
		if len(kept) < maxTargets && !slices.Contains(kept, p) {
			kept = append(kept, p)
		}
	}
	return kept
}
