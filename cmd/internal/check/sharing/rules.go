package sharing

import (
	"slices"

	"golang.org/x/tools/go/ssa"
)

// A rule is a reason to report a flow. The method ruleFor explains each rule with an example.
//
// A flow says that bytes of some origin go to a sink, such as a result or a field. That pair of origin and sink is the
// flow's fact. The rules compare how often each fact occurs before and after the change. Bytes are private if the
// function allocates them and nothing else can reach them.
type rule int

const (
	noRule       rule = iota
	copyRule          // a copy is gone
	ownRule           // shared bytes go where the base used the function's own (private) bytes
	hazardRule        // something new invalidates the bytes, such as a Put into a pool
	contractRule      // the function starts to keep, return or change a parameter, which its callers may not expect
)

// A match is a flow of the working tree to which a rule applies.
type match struct {
	flow
	rule rule

	// replacesPrivateBytes is set if the base had private bytes where the flow has shared ones, or if the bytes are a
	// lender's, which no program may rely on sharing. Only then may package alias insert a copy there for its test run.
	// Anywhere else, a copy would change what the program does.
	replacesPrivateBytes bool
}

// A hazardousFact is a fact together with what invalidates its bytes.
type hazardousFact struct {
	fact
	hazardKind hazardKind
}

// applyRules finds the matches in the edited functions of one package. removed holds the functions that the change
// has removed from that package.
func applyRules(comparisons []*comparison, removed []*version) {
	baseVersions := slices.Clone(removed)
	for _, x := range comparisons {
		baseVersions = append(baseVersions, x.before)
	}
	// Code moves between functions, so a hazard is old if the base had it in any edited or removed function.
	isOldHazard := make(map[hazardousFact]bool)
	for _, v := range baseVersions {
		v.computeFlows()
		for _, w := range v.flows {
			isOldHazard[hazardousFact{w.fact, w.hazardKind}] = true
		}
	}
	for _, x := range comparisons {
		x.after.computeFlows()
		for _, w := range x.after.flows {
			switch r := x.ruleFor(w, isOldHazard); r {
			case copyRule, ownRule:
				x.matches = append(x.matches, match{w, r, true})
			case hazardRule, contractRule:
				// The count of copies need not have fallen, because the copy may remain on another path.
				replacesPrivateBytes := x.wasCopied(w) && x.before.tally[fact{private, w.coarseFact().sink}] > 0
				x.matches = append(x.matches, match{w, r, replacesPrivateBytes || isLent(w.bytes())})
			}
		}
	}
}

// ruleFor returns the first rule that applies to a flow of the working tree.
func (x *comparison) ruleFor(w flow, isOldHazard map[hazardousFact]bool) rule {
	// It is normal for a function to give bytes that it has allocated to several holders. So that is reported only if
	// a copy of private bytes is gone:
	//
	//	cache[key] = p             cache[key] = p
	//	return bytes.Clone(p)  =>  return p
	if w.hasOtherHolder && x.countFell(fact{private, copySink}) && x.countRose(fact{severalHoldersOrigin, w.sink}) {
		return copyRule
	}
	if w.origin == private || w.kind() == copied {
		return noRule
	}
	before := x.before.tally
	// Every copy is a write to private bytes, so fewer such writes say nothing about whether this write is new. Look at
	// the writes to the same bytes instead. A write to a parameter is no finding if the base wrote to it at least as
	// often. A write to other bytes, such as a scratch buffer in a field, is no finding if the base wrote to them at all.
	if w.kind() == written && before[w.fact] > 0 && (!x.countRose(w.fact) || !w.graph.isPlainParameter(w.bytes())) {
		return noRule
	}
	isNew := x.countRose(w.fact) && x.countRose(w.coarseFact())
	lostPrivate := x.countFell(fact{private, w.sink})
	hadOnlyPrivate := before[fact{private, w.sink}] > 0 && before[fact{anySharedOrigin, w.sink}] == 0

	switch {
	// The bytes are copied less often, and either this flow is new or its sink gets private bytes less often:
	//
	//	q.frames = append(q.frames, bytes.Clone(frame))  =>  q.frames = append(q.frames, frame)
	case x.countFell(fact{w.origin, copySink}) && (isNew || lostPrivate):
		return copyRule

	// The flow is new, and its sink gets private bytes less often, or had only private bytes in the base:
	//
	//	b := make([]byte, n)  =>  b := r.scratch[:n]
	//	out <- b                  out <- b
	case isNew && (lostPrivate || hadOnlyPrivate) && !w.onlyFillsBuffer():
		return ownRule

	// The bytes have a new hazard: they go back to a pool, are overwritten, or are valid only during a call. This rule
	// also applies to functions that the change adds:
	//
	//	out := pool.Get().(*bytes.Buffer)
	//	defer pool.Put(out)
	//	return out.Bytes()
	case w.hazardKind != noHazard && w.kind() != argument &&
		!isOldHazard[hazardousFact{w.fact, w.hazardKind}] && !w.isInsideCallee():
		return hazardRule

	// An existing function keeps, returns or changes one of its parameters for the first time:
	//
	//	return len(line) + 1  =>  return len(append(line, '\n'))
	case isNew && before[w.coarseFact()] == 0 && w.kind() != argument && x.isParameterOnBothSides(w):
		return contractRule
	}
	return noRule
}

func (x *comparison) countRose(f fact) bool { return x.after.tally[f] > x.before.tally[f] }

func (x *comparison) countFell(f fact) bool { return x.after.tally[f] < x.before.tally[f] }

// onlyFillsBuffer reports whether w is a write to a buffer, or the return of a parameter that the function has
// written to:
//
//	func Encode(dst []byte) []byte { return append(dst, 1) }
func (w flow) onlyFillsBuffer() bool {
	isFilled := slices.ContainsFunc(w.graph.marked(written), func(e *edge) bool { return e.to == w.bytes() })
	returnsInput := w.kind() == result && w.graph.isPlainParameter(w.bytes())
	return w.kind() == written || (returnsInput && isFilled)
}

// isInsideCallee reports whether w happens within a callee, to bytes that no expression of the caller refers to:
//
//	c := Dial(address) // starts a goroutine with c
//	c.Send("hello")    // refills c.buffer
func (w flow) isInsideCallee() bool {
	call, ok := w.at().(*ssa.Call)
	if !ok || call.Call.StaticCallee() == nil {
		return false
	}
	return !slices.ContainsFunc(w.graph.mentions(), func(m *ssa.DebugRef) bool {
		return slices.Contains(w.graph.pointsTo(m.X), w.bytes())
	})
}

// isParameterOnBothSides reports whether the bytes of w are a parameter that the base's version has too, with the
// same name and type.
func (x *comparison) isParameterOnBothSides(w flow) bool {
	fn := w.graph.fn
	bytes := w.bytes()
	if x.Before == nil || fn != x.after.ssaFuncs[0] || !bytes.isBytes || !w.graph.isPlainParameter(bytes) {
		return false
	}
	param := fn.Params[bytes.index]
	return slices.ContainsFunc(x.before.ssaFuncs[0].Params, func(old *ssa.Parameter) bool {
		return old.Name() == param.Name() && typeName(old) == typeName(param)
	})
}

// A tally counts how often each fact occurs in one version of a function. It also counts more general facts, such as
// "any shared bytes go to this sink"; see tallyOf.
type tally map[fact]int

// These origins and this sink occur only in the more general facts of a tally, and never in a flow.
const (
	anySharedOrigin      = "any but its own"      // the origin for all bytes that are not private
	severalHoldersOrigin = "its own, held twice"  // the origin for private bytes with hasOtherHolder
	ownCopySink          = "a copy that it makes" // copySink, without the copies that edited callees and literals make
)

func tallyOf(flows []flow) tally {
	type occurrence struct {
		fact
		at ssa.Instruction
	}
	t := make(tally)
	seen := make(map[occurrence]bool)
	for _, w := range flows {
		facts := []fact{w.fact, w.coarseFact()}
		if w.origin != private {
			facts = append(facts, fact{anySharedOrigin, w.sink})
		}
		if w.hasOtherHolder {
			facts = append(facts, fact{severalHoldersOrigin, w.sink})
		}
		count := 1
		if w.kind() == copied {
			count += w.path[0].repeats // count each copy in a callee, so that moving copies there keeps the total
			// A copy of a field also counts for the objects around it: m.Clone() copies m.body, which counts as copying m.
			for holder := w.bytes().parent; holder != nil; holder = holder.parent {
				facts = append(facts, fact{w.graph.originOf(holder), copySink})
			}
			if !w.graph.program.runsEditedFunction(w.at()) {
				facts = append(facts, fact{w.origin, ownCopySink})
			}
		}
		for _, f := range facts {
			if o := (occurrence{f, w.at()}); !seen[o] {
				seen[o] = true
				t[f] += count
			}
		}
	}
	return t
}

// coarseFact returns the fact of w with a more general sink. The rules use it so that bytes do not count as newly
// shared if they only go to a different field, or to a channel instead of a result.
func (w flow) coarseFact() fact {
	switch {
	case w.kind().isAction():
		return w.fact
	case w.kind() == argument:
		return fact{w.origin, "a call"}
	}
	return fact{w.origin, "beyond the call"}
}

// functionRunBy returns the function that an instruction calls statically or makes a closure of, or nil. For an
// instance of a generic function, it returns the generic function.
func functionRunBy(i ssa.Instruction) (fn *ssa.Function) {
	switch i := i.(type) {
	case *ssa.MakeClosure:
		fn = i.Fn.(*ssa.Function)
	case ssa.CallInstruction:
		fn = i.Common().StaticCallee()
	}
	if fn != nil && fn.Origin() != nil {
		return fn.Origin()
	}
	return fn
}

// runsEditedFunction reports whether an instruction runs an edited function, or a literal in one.
func (p *program) runsEditedFunction(i ssa.Instruction) bool { return p.isEdited[functionRunBy(i)] }

// isReportedInCallee reports whether m is redundant, because a callee has a match for the same cause. Below, a copy was
// removed from body, so only body gets a finding:
//
//	func body(b []byte) []byte { return b[4:] }
//	func Parse(b []byte) []byte { return body(b) }
func (x *comparison) isReportedInCallee(m match, all []*comparison) bool {
	hasLostOwnCopy := x.countFell(fact{m.origin, ownCopySink})
	for _, step := range x.after.stepsOf(m.flow) {
		callee := functionRunBy(step)
		if callee == nil || callee == m.graph.fn {
			continue
		}
		if hasLostOwnCopy && callee.Parent() == nil {
			continue
		}
		isCallInCallee := m.kind() == argument && m.at() == step
		for _, other := range all {
			for _, calleeMatch := range other.matches {
				// If a match only passes the bytes to a call, package alias may drop it after the test run. So such a match
				// in the callee must not suppress the caller's match with another sink, such as the goroutine here:
				//
				//	go func() { handle(p) }()
				if calleeMatch.kind() == argument && !isCallInCallee {
					continue
				}
				// Keep the caller's match if package alias can put a copy back for it, but not for the callee's.
				if calleeMatch.graph.fn == callee && (calleeMatch.replacesPrivateBytes || !m.replacesPrivateBytes) {
					return true
				}
			}
		}
	}
	return false
}
