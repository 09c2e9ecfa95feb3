package sharing

import (
	"go/token"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// A hazard says how the bytes of a flow become invalid while the flow's sink (a result, a field, a channel and so on)
// may still hold them.
//
// In this file, a refill is an overwrite of a buffer from its start, as by r.Read(b). To release bytes is to give them
// back to a sync.Pool.
type hazard struct {
	hazardKind hazardKind
	cause      ssa.Instruction // the Put or the refill, if there is one
}

type hazardKind int

const (
	noHazard       hazardKind = iota
	hazardReleased            // the bytes go back to a pool
	hazardRefilled            // the buffer is refilled later in the same call of the function
	hazardScratch             // the next call of the function refills the buffer
	hazardLent                // the bytes are borrowed, and valid only during the call
)

func (g *graph) hazardOf(w flow) hazard {
	switch {
	case w.kind() == stale:
		return hazard{hazardRefilled, g.staleAfter[w.at()]}
	case w.kind().isAction():
		return hazard{}
	}
	if put := g.releaseOf(w); put != nil {
		return hazard{hazardReleased, put}
	}
	if h := g.refillOf(w); h.hazardKind != noHazard {
		return h
	}
	if g.keepsLentBytes(w) {
		return hazard{hazardKind: hazardLent}
	}
	return hazard{}
}

// releaseOf returns the instruction that gives the bytes of a flow back to a pool, or nil:
//
//	defer pool.Put(out)
//	return out.Bytes()
func (g *graph) releaseOf(w flow) ssa.Instruction {
	sink, bytes := w.destination(), w.bytes()
	// Assume that a callee, or a local map or slice, no longer needs the bytes when the function returns.
	if sink.kind == argument || sink.kind == allocated {
		return nil
	}
	for _, put := range g.marked(released) {
		object := put.to
		isInObject := bytes.isWithin(object) || (bytes.kind == allocated && len(object.edgesTo(bytes)) > 0)
		if isInObject && !sink.isWithin(object) && g.outlastsRelease(w.path[0], put.at, object.root().producer) {
			return put.at
		}
	}
	return nil
}

// outlastsRelease reports whether the edge e can still refer to a pooled object after the instruction release has put
// the object back. That requires two things: one call of the function runs both e.at and release for the same object,
// and the reference still exists when the function returns.
//
// producer is the instruction that obtains the object. Each time it runs, it obtains a different object.
func (g *graph) outlastsRelease(e *edge, release, producer ssa.Instruction) bool {
	if _, isSelect := e.at.(*ssa.Select); isSelect || e.at == release {
		return false // a select runs only one case; a callee that does both gets its own finding
	}
	if !g.reachesWithout(e.at, release, producer) && !g.reachesWithout(release, e.at, producer) {
		return false
	}
	if !e.from.kind.isMemory() || len(g.returns) == 0 {
		return true
	}
	for _, r := range g.returns {
		if edges, _ := g.visibleEdges(e.from, r); g.reaches(release, r) && slices.Contains(edges, e) {
			return true
		}
	}
	return false
}

// refillOf returns the hazard of a flow whose buffer is filled again.
func (g *graph) refillOf(w flow) hazard {
	sink, bytes := w.destination(), w.bytes()
	root := bytes.root()
	accumulates := sink.kind == channel || sink.kind == goroutine || sink.isElement() && !g.isScanTarget(w)
	// persists is true if the buffer is in a field or a global variable, where the next call finds it.
	persists := root.producer == nil && (bytes.kind != parameter || bytes.lastField() != "")
	// Bytes that an unexported function just returns or stores do not count as escaping. Any edited caller of that
	// function is searched itself.
	escapes := accumulates || (sink.root() != root && token.IsExported(g.fn.Name()))
	for _, refill := range g.marked(refilled) {
		if refill.to != bytes {
			continue
		}
		// for { n, _ := r.Read(b); out <- b[:n] }
		if (accumulates || sink.kind == argument) && w.at() != refill.at &&
			g.reachesWithout(w.at(), refill.at, root.producer) {
			return hazard{hazardRefilled, refill.at}
		}
		// e.scratch = append(e.scratch[:0], x...); return e.scratch
		if persists && escapes && sink.kind != allocated && sink.kind != argument {
			return hazard{hazardScratch, refill.at}
		}
	}
	return hazard{}
}

// keepsLentBytes reports whether a flow keeps bytes that are valid only during a call:
//
//	func (b *Batch) Write(p []byte) (int, error) { b.parts = append(b.parts, p); ... }
//	db.View(func(row []byte) { out <- row })
func (g *graph) keepsLentBytes(w flow) bool {
	sink, bytes := w.destination(), w.bytes()
	if sink.kind == allocated || sink.kind == argument || !bytes.isBytes {
		return false
	}
	if bytes.kind == callback {
		return sink.root() != bytes.root()
	}
	return g.isPlainParameter(bytes) && g.fn.Signature.Recv() != nil && borrowingNames.MatchString(g.fn.Name())
}
