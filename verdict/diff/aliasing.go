package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// WithAliasing adds to r what the aliasing check found in the same change. Each use of invalid bytes
// that only after has is a problem with the verdict UNSAFE, unless it is accepted.
func WithAliasing(r Result, before, after verdict.Record) Result {
	if after.Aliasing == nil {
		return r
	}
	was, is := *cmp.Or(before.Aliasing, &verdict.Aliasing{Partial: true}), *after.Aliasing
	r.Aliasing = examined(is)
	r.Problems, r.Notes = slices.Clone(r.Problems), slices.Clone(r.Notes)

	certain, doubtful := evidence.NewUses(was, is)
	for _, use := range onePerLine(certain) {
		switch {
		case use.After == "shared":
			r.Notes = append(r.Notes, fmt.Sprintf("%s now shares its caller's memory: the bytes are used at %s after %s has returned",
				culprit(use).At, use.Used.At, use.Released.Function))
		case use.Accepted != "":
			r.Notes = append(r.Notes, fmt.Sprintf("%s; accepted, because %s", describe(use), use.Accepted))
		default:
			p := newProblem(outcome.InvalidBytes, describe(use))
			p.Lines = []string{culprit(use).At}
			r.Problems = append(r.Problems, p)
			r.Notes = append(r.Notes, fmt.Sprintf("%q, with a reason in the accept list of msgpath-trace.yaml, accepts that use if it is harmless", "finding: "+use.ID))
		}
	}
	for _, use := range onePerLine(doubtful) {
		switch {
		case use.Sporadic:
			r.Notes = append(r.Notes, describe(use)+"; only some runs show that, so the base may do it too")
		case use.After != "shared":
			r.Notes = append(r.Notes, describe(use)+"; the base may do that too, but not all tests ran there")
		}
	}
	r.Notes = unique(append(r.Notes, heapRises(was.Heaps, is.Heaps)...))
	r.conclude()
	return r
}

// culprit returns the changed line, or else the borrowing call.
func culprit(use verdict.AliasUse) verdict.CodeLine { return cmp.Or(use.Changed, use.Lent) }

// onePerLine keeps for each culprit the use that says most: a fault before a note, a removed copy
// before other kinds, and a known release before an unknown one.
func onePerLine(uses []verdict.AliasUse) (kept []verdict.AliasUse) {
	rank := func(use verdict.AliasUse) int {
		return slices.Index([]bool{use.After == "shared", use.Kind != evidence.Uncopied && use.Kind != "reused", use.Released.At == "", true}, true)
	}
	for _, use := range uses {
		i := slices.IndexFunc(kept, func(other verdict.AliasUse) bool { return culprit(other).At == culprit(use).At })
		if i < 0 {
			kept = append(kept, use)
		} else if rank(use) > rank(kept[i]) {
			kept[i] = use
		}
	}
	return kept
}

var (
	borrowings = map[string]string{
		"uncopied": "no longer copies, and its bytes",
		"reused":   "no longer has a buffer of its own, and its bytes",
		"string":   "makes a string without a copy, and its bytes",
		"pool":     "takes bytes from a pool, which",
		"bufio":    "borrows bytes from bufio, which",
		"argument": "must not keep its argument, whose bytes",
	}
	endings = map[string]string{
		"put":         "they went back to a sync.Pool",
		"advanced":    "bufio has read on",
		"returned":    "the method that borrowed them has returned",
		"overwritten": "their buffer was reused",
		"changed":     "they were overwritten",
		"written":     "another holder wrote to them",
	}
)

func describe(use verdict.AliasUse) string {
	sentence := fmt.Sprintf("%s %s are used at %s after %s", use.Lent.At, borrowings[use.Kind], use.Used.At, endings[use.After])
	if use.Released.At != "" {
		sentence += " (" + use.Released.At + ")"
	}
	if at := culprit(use).At; at != use.Lent.At {
		sentence = at + " has changed: " + sentence
	}
	return sentence
}

// examined says what the check has seen. It never says that the change is safe.
func examined(a verdict.Aliasing) string {
	if a.Unchecked != "" {
		return "not checked, because " + a.Unchecked
	}
	count := func(n int, noun string) string {
		if n != 1 {
			noun += "s"
		}
		return fmt.Sprint(n, " ", noun)
	}
	watched := "watched the bytes of " + count(a.Places, "line")
	if a.Places == 0 {
		watched = "found no bytes to watch"
	}
	sentence := fmt.Sprintf("%s in %s and %s of %s",
		watched, count(a.Tests, "test"), count(a.Benchmarks, "benchmark"), count(a.Packages, "package"))
	return strings.Join(append([]string{sentence}, a.Limitations...), "; ")
}

func heapRises(before, after []verdict.AliasHeap) (notes []string) {
	for _, is := range after {
		i := slices.IndexFunc(before, func(was verdict.AliasHeap) bool { return was.Benchmark == is.Benchmark })
		if i >= 0 && rule.LiveHeapRose(before[i].Bytes, is.Bytes) {
			notes = append(notes, fmt.Sprintf("%s keeps a small part of a large buffer, and the live heap of %s rose by about %s per message",
				is.At, is.Benchmark, verdict.FormatValue("B/op", is.Bytes-before[i].Bytes)))
		}
	}
	return notes
}
