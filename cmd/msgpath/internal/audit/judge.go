package audit

import (
	"cmp"
	"maps"
	"slices"

	"github.com/msgpath/msgpath/internal/base/probe"
)

// judge returns the findings of routes. A fault that several routes show is reported for the first of them.
func (s *source) judge(routes []probe.Route) []Finding {
	findings := make(map[accountKey]Finding)
	for _, route := range routes {
		for key, a := range s.accounts(route.Work) {
			_, isReported := findings[key]
			if !isReported && a.bytes-a.coveredBytes >= minFaultBytes(route) {
				findings[key] = newFinding(route, key, a)
			}
		}
	}
	return slices.SortedFunc(maps.Values(findings), func(a, b Finding) int {
		return cmp.Or(compareLines(a.Calls[0][0], b.Calls[0][0]), cmp.Compare(a.String(), b.String()))
	})
}

// minFaultBytes returns the least work that fails a route. It is midway between no work and one pass over one payload.
// Headers and batches let the work of unchanged code vary by a few kB.
func minFaultBytes(route probe.Route) int { return route.PayloadGrowth / 2 }

// An accountKey names what an account is for.
type accountKey struct {
	kind     accountKind
	function *function  // for ofFunction
	line     probe.Line // for the other kinds
}

type accountKind int

const (
	ofLine        accountKind = iota // the passes of a line, where nothing counts or declares them
	ofFunction                       // the passes in and below a function that counts
	ofDeclaration                    // the passes at and below a declared line
	ofLostCounter                    // the bytes of a counter that has got the Set of no node
)

// An account compares the bytes of some work with the bytes that a counter or a declaration covers.
type account struct {
	bytes, coveredBytes int
	charges             []charge
}

// A charge is the work of one call stack.
type charge struct {
	call  Call
	bytes int
}

// bytesByCall returns the bytes of a by the text of each call, and the most that one call has.
func (a *account) bytesByCall() (bytes map[string]int, most int) {
	bytes = make(map[string]int)
	for _, c := range a.charges {
		bytes[c.call.String()] += c.bytes
	}
	for _, n := range bytes {
		most = max(most, n)
	}
	return bytes, most
}

type ledger map[accountKey]*account

func (l ledger) open(key accountKey) *account {
	if l[key] == nil {
		l[key] = new(account)
	}
	return l[key]
}

func (l ledger) charge(key accountKey, call Call, bytes int) {
	a := l.open(key)
	a.bytes += bytes
	a.charges = append(a.charges, charge{call, bytes})
}

// accounts returns the accounts of one route's work.
func (s *source) accounts(work []probe.Work) ledger {
	var counts, passes []probe.Work
	for _, w := range work {
		w.Stack = s.joinCallbacks(w.Stack)
		switch {
		case len(w.Stack) == 0: // a library's goroutine has called a library's function, so there is no line to name
		case w.Kind == probe.Pass:
			passes = append(passes, w)
		default:
			counts = append(counts, w)
		}
	}
	l := make(ledger)
	s.addCounts(l, counts)
	s.addPasses(l, passes)
	return l
}

// joinCallbacks returns stack without the libraries that only call back into the function that has called them, as an
// iterator calls the body of a loop.
func (s *source) joinCallbacks(stack []probe.Line) (joined []probe.Line) {
	for i, line := range stack {
		isInnerLibrary := line == probe.Line{} && i+1 < len(stack)
		if !isInnerLibrary || s.functions[stack[i-1]] != s.functions[stack[i+1]] {
			joined = append(joined, line)
		}
	}
	return joined
}

// addCounts opens an account for each function that counts.
func (s *source) addCounts(l ledger, counts []probe.Work) {
	for _, w := range counts {
		// A lost counter still covers its pass below, so that the fault is reported once.
		if w.IsLost && s.declaration(w.Stack) < 0 {
			l.charge(accountKey{kind: ofLostCounter, line: w.Stack[0]}, innermostCalls(w.Stack), w.Bytes)
		}
		// The counter belongs to the nearest function that does more than count, or else to its own.
		owner := max(0, s.nearest(w.Stack, func(f *function) bool { return !f.onlyCounts }))
		if w.Kind == probe.Counted && s.declaration(w.Stack[:owner+1]) < 0 {
			l.open(accountKey{kind: ofFunction, function: s.functions[w.Stack[owner]]}).coveredBytes += w.Bytes
		}
	}
}

// addPasses charges each pass to the nearest declaration or counting function on its stack, or else to its own line.
func (s *source) addPasses(l ledger, passes []probe.Work) {
	var declared []charge // each call ends with the declared line
	isCounted := make(map[probe.Line]bool)
	for _, w := range passes {
		line := w.Stack[0]
		owner := s.nearest(w.Stack, func(f *function) bool { return l[accountKey{kind: ofFunction, function: f}] != nil })
		declaration := s.declaration(w.Stack)
		switch {
		case declaration >= 0 && (owner < 0 || declaration <= owner):
			declared = append(declared, charge{slices.Compact(Call{line, w.Stack[declaration]}), w.Bytes})
		case owner >= 0:
			isCounted[line] = true
			l.charge(accountKey{kind: ofFunction, function: s.functions[w.Stack[owner]]}, slices.Compact(Call{line, w.Stack[owner]}), w.Bytes)
		default:
			l.charge(accountKey{kind: ofLine, line: line}, innermostCalls(w.Stack), w.Bytes)
		}
	}

	// A declaration covers the passes of one line, so that a declared call does not hide new work in its callee. It also
	// covers the lines that counters check for other callers, such as those of a hash.
	for _, c := range declared {
		if !isCounted[c.call[0]] {
			l.charge(accountKey{kind: ofDeclaration, line: c.call[len(c.call)-1]}, c.call, c.bytes)
		}
	}
	for key, a := range l {
		if key.kind == ofDeclaration {
			_, a.coveredBytes = a.bytesByCall()
		}
	}
}

// nearest returns the index of the first line in stack whose function matches, or -1.
func (s *source) nearest(stack []probe.Line, matches func(*function) bool) int {
	return slices.IndexFunc(stack, func(line probe.Line) bool {
		f := s.functions[line]
		return f != nil && matches(f)
	})
}

// declaration returns the index of the first declared line in stack, or -1. It stops at the first library, so the
// declaration of a call into a library does not cover the library's callbacks, such as validators.
func (s *source) declaration(stack []probe.Line) int {
	return slices.IndexFunc(beforeLibrary(stack), func(line probe.Line) bool { return s.isDeclared[line] })
}

func beforeLibrary(stack []probe.Line) []probe.Line {
	if i := slices.Index(stack, probe.Line{}); i >= 0 {
		return stack[:i]
	}
	return stack
}

// innermostCalls returns the first line of stack with its nearest callers. If the first line is in a function that
// many others call, such as a hash, the fault is in a caller.
func innermostCalls(stack []probe.Line) Call {
	const maxLines = 3
	own := beforeLibrary(stack)
	return own[:min(len(own), maxLines)]
}
