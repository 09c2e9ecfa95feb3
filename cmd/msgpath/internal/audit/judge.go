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
			if !isReported && a.bytes-a.countedBytes >= minFaultBytes(route) {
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

// An accountKey names what an account is for: a function that counts, or else one line.
type accountKey struct {
	function      *function
	line          probe.Line
	isLostCounter bool // line is a counter that has got the Set of no node
}

// An account compares the bytes of some work with the bytes that are counted for it.
type account struct {
	bytes, countedBytes int
	charges             []charge
}

// A charge is the work of one call stack.
type charge struct {
	call  Call
	bytes int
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

// accounts returns the accounts of one route's work. It leaves out what is declared.
func (s *source) accounts(work []probe.Work) ledger {
	// A library's goroutine that calls a library's function leaves no line to name.
	work = slices.DeleteFunc(slices.Clone(work), func(w probe.Work) bool { return len(w.Stack) == 0 })

	l := make(ledger)
	for _, w := range work {
		// A lost counter still covers its pass below, so that the fault is reported once.
		if w.IsLost && !s.hasDeclaration(w.Stack) {
			l.charge(accountKey{line: w.Stack[0], isLostCounter: true}, innermostCalls(w.Stack), w.Bytes)
		}
		if w.Kind != probe.Counted {
			continue
		}
		// The counter belongs to the nearest function that does more than count, or else to its own.
		owner := max(0, s.nearest(w.Stack, func(f *function) bool { return !f.onlyCounts }))
		if !s.hasDeclaration(w.Stack[:owner+1]) {
			l.open(accountKey{function: s.functions[w.Stack[owner]]}).countedBytes += w.Bytes
		}
	}
	for _, w := range work {
		if w.Kind != probe.Pass {
			continue
		}
		owner := s.nearest(w.Stack, func(f *function) bool { return l[accountKey{function: f}] != nil })
		switch {
		case owner < 0 && !s.hasDeclaration(w.Stack):
			l.charge(accountKey{line: w.Stack[0]}, innermostCalls(w.Stack), w.Bytes)
		case owner >= 0 && !s.hasDeclaration(w.Stack[:owner+1]):
			call := slices.Compact(Call{w.Stack[0], w.Stack[owner]})
			l.charge(accountKey{function: s.functions[w.Stack[owner]]}, call, w.Bytes)
		}
	}
	return l
}

// nearest returns the index of the first line in stack whose function matches, or -1.
func (s *source) nearest(stack []probe.Line, matches func(*function) bool) int {
	return slices.IndexFunc(stack, func(line probe.Line) bool {
		f := s.functions[line]
		return f != nil && matches(f)
	})
}

// hasDeclaration reports whether stack has a declared line before its first library. So the declaration of a call into
// a library does not cover the library's callbacks, such as validators.
func (s *source) hasDeclaration(stack []probe.Line) bool {
	return slices.ContainsFunc(beforeLibrary(stack), func(line probe.Line) bool { return s.isDeclared[line] })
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
	const maxLines = 4
	own := beforeLibrary(stack)
	return own[:min(len(own), maxLines)]
}
