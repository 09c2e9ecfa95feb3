package sharing

import (
	"slices"

	"golang.org/x/tools/go/ssa"
)

// A rule is a reason for which a flow of shared bytes is a finding. ruleFor explains each rule.
type rule int

const (
	noRule rule = iota
	copyRule
	ownRule
	hazardRule
	contractRule
)

// A match is a flow of the working tree to which a rule applies.
type match struct {
	flow
	rule rule

	// replacesPrivateBytes is set if the base had private bytes where the flow has shared ones. Only then can a
	// run put a copy there. Anywhere else, a copy would change what the program does.
	replacesPrivateBytes bool
}

// A hazardousFact is a fact together with what invalidates its bytes.
type hazardousFact struct {
	fact
	danger danger
}

// applyRules finds the matches in the edited functions of one package. removed holds the functions that the change
// has removed from that package.
func applyRules(comparisons []*comparison, removed []*version) {
	replaced := slices.Clone(removed)
	for _, x := range comparisons {
		replaced = append(replaced, x.before)
	}
	// Code moves between functions, so a hazard is old if any function that the change replaces had it.
	isOld := make(map[hazardousFact]bool)
	for _, v := range replaced {
		v.computeFlows()
		for _, w := range v.flows {
			isOld[hazardousFact{w.fact, w.danger}] = true
		}
	}
	for _, x := range comparisons {
		x.after.computeFlows()
		for _, w := range x.after.flows {
			switch r := x.ruleFor(w, isOld); r {
			case copyRule, ownRule:
				x.matches = append(x.matches, match{w, r, true})
			case hazardRule, contractRule: // the copy may remain on another path
				x.matches = append(x.matches, match{w, r, x.wasCopied(w) && x.before.tally[fact{private, w.coarseFact().sink}] > 0})
			}
		}
	}
}

// ruleFor returns the first rule that applies to a flow of the working tree.
func (x *comparison) ruleFor(w flow, isOld map[hazardousFact]bool) rule {
	// Ordinary code gives new bytes to several holders, so only the copy rule applies to them:
	//
	//	cache[key] = p             cache[key] = p
	//	return bytes.Clone(p)  =>  return p
	if w.hasOtherHolder && x.countFell(fact{private, aCopy}) && x.countRose(fact{severalHolders, w.sink}) {
		return copyRule
	}
	if w.origin == private || w.kind() == copied {
		return noRule
	}
	before := x.before.tally
	// Every copy writes private bytes, so the count of those says nothing about a write. A write is no finding if
	// the base wrote the same bytes at least as often. For bytes other than a parameter, such as a field that is
	// scratch space, one write in the base is enough.
	if w.kind() == written && before[w.fact] > 0 && (!x.countRose(w.fact) || !w.graph.isPlainParameter(w.bytes())) {
		return noRule
	}
	isNew := x.countRose(w.fact) && x.countRose(w.coarseFact())
	lostPrivate := x.countFell(fact{private, w.sink})
	hadOnlyPrivate := before[fact{private, w.sink}] > 0 && before[fact{anyShared, w.sink}] == 0

	switch {
	// The bytes are copied less often, and either this flow is new or its sink gets private bytes less often:
	//
	//	q.frames = append(q.frames, bytes.Clone(frame))  =>  q.frames = append(q.frames, frame)
	case x.countFell(fact{w.origin, aCopy}) && (isNew || lostPrivate):
		return copyRule

		// The flow is new, and its sink gets private bytes less often, or had only private bytes in the base:
	//
	//	b := make([]byte, n)  =>  b := r.scratch[:n]
	//	out <- b                  out <- b
	case isNew && (lostPrivate || hadOnlyPrivate) && !w.onlyFills():
		return ownRule

	// The bytes also go back to a pool, are filled again or are only lent. This covers new code:
	//
	//	out := pool.Get().(*bytes.Buffer)
	//	defer pool.Put(out)
	//	return out.Bytes()
	case w.danger != noDanger && w.kind() != argument && !isOld[hazardousFact{w.fact, w.danger}] && !w.isInsideCallee():
		return hazardRule

	// An existing function keeps, returns or changes one of its parameters for the first time:
	//
	//	return len(line) + 1  =>  return len(append(line, '\n'))
	case isNew && before[w.coarseFact()] == 0 && w.kind() != argument && x.isOldParameter(w):
		return contractRule
	}
	return noRule
}

func (x *comparison) countRose(f fact) bool { return x.after.tally[f] > x.before.tally[f] }

func (x *comparison) countFell(f fact) bool { return x.after.tally[f] < x.before.tally[f] }

// onlyFills reports whether a function fills a buffer, or returns one that it was given to fill:
//
//	func Encode(dst []byte) []byte { return append(dst, 1) }
func (w flow) onlyFills() bool {
	isFilled := slices.ContainsFunc(w.graph.marked(written), func(e *edge) bool { return e.to == w.bytes() })
	returnsInput := w.kind() == result && w.graph.isPlainParameter(w.bytes())
	return w.kind() == written || (returnsInput && isFilled)
}

// isInsideCallee reports whether a callee hands on bytes that the function itself never mentions:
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

// isOldParameter reports whether the bytes of a flow are a parameter that the function has on both sides.
func (x *comparison) isOldParameter(w flow) bool {
	code := w.graph.code
	bytes := w.bytes()
	if x.Before == nil || code != x.after.code[0] || !bytes.isBytes || !w.graph.isPlainParameter(bytes) {
		return false
	}
	param := code.Params[bytes.index]
	return slices.ContainsFunc(x.before.code[0].Params, func(old *ssa.Parameter) bool {
		return old.Name() == param.Name() && typeName(old) == typeName(param)
	})
}

// A tally counts how often each fact occurs in one version of a function. It also counts coarser facts.
type tally map[fact]int

// These origins and this sink occur only in the coarser facts of a tally.
const (
	anyShared      = "any but its own"      // the origin for all bytes that are not private
	severalHolders = "its own, held twice"  // the origin for private bytes with hasOtherHolder
	anOwnCopy      = "a copy that it makes" // the sink aCopy, unless an edited callee or a literal makes the copy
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
			facts = append(facts, fact{anyShared, w.sink})
		}
		if w.hasOtherHolder {
			facts = append(facts, fact{severalHolders, w.sink})
		}
		count := 1
		if w.kind() == copied {
			count += w.path[0].repeats // so that moving several copies into one callee loses none
			// m.Clone() copies m.body, and so stands for a copy of m.
			for holder := w.bytes().parent; holder != nil; holder = holder.parent {
				facts = append(facts, fact{w.graph.originOf(holder), aCopy})
			}
			if !w.graph.program.runsEditedFunction(w.at()) {
				facts = append(facts, fact{w.origin, anOwnCopy})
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

// coarseFact returns the fact of a flow without the details of its sink. Bytes that merely go to another field,
// or to a channel in place of a result, are not newly shared.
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
func functionRunBy(i ssa.Instruction) (code *ssa.Function) {
	switch i := i.(type) {
	case *ssa.MakeClosure:
		code = i.Fn.(*ssa.Function)
	case ssa.CallInstruction:
		code = i.Common().StaticCallee()
	}
	if code != nil && code.Origin() != nil {
		return code.Origin()
	}
	return code
}

// runsEditedFunction reports whether an instruction runs an edited function, or a literal in one.
func (p *program) runsEditedFunction(i ssa.Instruction) bool { return p.isEdited[functionRunBy(i)] }

// repeatsCallee reports whether a match only reports again what a match in a callee reports:
//
//	func body(b []byte) []byte { return b[4:] } // the copy was here
//	func Parse(b []byte) []byte { return body(b) }
func (x *comparison) repeatsCallee(m match, all []*comparison) bool {
	hasLostOwnCopy := x.countFell(fact{m.origin, anOwnCopy})
	for _, step := range x.after.steps(m.flow) {
		callee := functionRunBy(step)
		if callee == nil || callee == m.graph.code {
			continue
		}
		if hasLostOwnCopy && callee.Parent() == nil {
			continue
		}
		isCallInCallee := m.kind() == argument && m.at() == step
		for _, other := range all {
			for _, calleeMatch := range other.matches {
				// A run can clear a match whose sink is a call, so such a match must not replace one with another
				// sink, such as this goroutine:
				//
				//	go func() { handle(p) }()
				if calleeMatch.kind() == argument && !isCallInCallee {
					continue
				}
				// The caller's match stays if it is the only one that a run can watch.
				if calleeMatch.graph.code == callee && (calleeMatch.replacesPrivateBytes || !m.replacesPrivateBytes) {
					return true
				}
			}
		}
	}
	return false
}
