package evidence

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// The aliasing check runs tests to find uses of borrowed bytes that are no longer valid, such as a read of a buffer
// after it went back to its pool. This file classifies what the check has found.

// A Loan says how code came to use bytes that it does not own. It is the type of the values of [verdict.AliasUse.Kind].
type Loan string

// The kinds of loans.
const (
	LoanUncopied Loan = "uncopied" // the base (the code before the change) copied the bytes, and the change does not
	LoanReused   Loan = "reused"   // the base allocated a buffer for each use, and the change reuses one
	LoanString   Loan = "string"   // a string was made of the bytes without a copy
	LoanPool     Loan = "pool"     // the bytes are from a sync.Pool
	LoanBufio    Loan = "bufio"    // the bytes are in a buffer of package bufio
	LoanArgument Loan = "argument" // the bytes are the argument of a method that must not keep them, such as Write
)

// LoanOf returns the kind of loan of a use.
func LoanOf(use verdict.AliasUse) Loan { return Loan(use.Kind) }

// IsRemovedCopy reports whether the loan exists because the change removed a copy or an allocation.
func (l Loan) IsRemovedCopy() bool { return l == LoanUncopied || l == LoanReused }

// An Ending says why borrowed bytes stopped being valid. It is the type of the values of [verdict.AliasUse.After].
type Ending string

// The endings of loans.
const (
	EndPut         Ending = "put"         // the bytes went back to their pool
	EndAdvanced    Ending = "advanced"    // package bufio has read further
	EndReturned    Ending = "returned"    // the method that borrowed the bytes has returned
	EndOverwritten Ending = "overwritten" // a known call has reused the buffer
	EndChanged     Ending = "changed"     // unknown code has overwritten the bytes
	EndWritten     Ending = "written"     // other code that shares the bytes has written to them

	// EndShared means that the bytes have outlived a call, but are still valid. It is never a fault.
	// [verdict.CopyOutlives] is the corresponding state of a line from which the change has removed a copy.
	EndShared Ending = "shared"
)

// EndingOf returns the ending of the loan of a use.
func EndingOf(use verdict.AliasUse) Ending { return Ending(use.After) }

// IsRelease reports whether the borrower had to give the memory back, as opposed to its content being overwritten.
func (e Ending) IsRelease() bool { return e == EndPut || e == EndAdvanced || e == EndReturned }

// IsKnownFromPut reports whether use is of pooled bytes for which the line of the Put is known, but not that of the
// Get. The Get was not recorded because the buffer was empty then, or has grown since.
func IsKnownFromPut(use verdict.AliasUse) bool {
	return LoanOf(use) == LoanPool && use.Lent == use.Released
}

// NewUses returns the uses of invalid bytes in after that are not in before. certain has those that the change has
// introduced. doubtful has those that the base may have too, because the use shows only in some runs.
//
// A use of bytes that the base copied is always new. Any other use is old if the base has one whose bytes were borrowed
// and released in the same way and at the same lines. The lines that use the bytes may differ, because only the first
// use of borrowed bytes is recorded, and in concurrent code chance decides which use comes first. But if the use has a
// changed line in one of its call stacks, the lines that use the bytes must match too.
//
// The outcome for a use must not depend on the other uses in after: package alias asks about one use at a time, to
// decide whether the base must run.
func NewUses(before, after verdict.Aliasing) (certain, doubtful []verdict.AliasUse) {
	for _, use := range after.Uses {
		isSame := func(old verdict.AliasUse) bool { return isSameUse(old, use) }
		switch {
		case EndingOf(use) == EndShared:
		case LoanOf(use) != LoanUncopied && slices.ContainsFunc(before.Uses, isSame):
		case use.Sporadic:
			doubtful = append(doubtful, use)
		default:
			certain = append(certain, use)
		}
	}
	return certain, doubtful
}

// isSameUse reports whether old, a use in the base, shows the same bug as use.
func isSameUse(old, use verdict.AliasUse) bool {
	// Many packages take a buffer with the same line of text, so the text counts only within the tests of one package.
	isRelated := old.TestedPackage == use.TestedPackage || old.Lent.Function == use.Lent.Function
	isSameKind := old.Kind == use.Kind && old.After == use.After && old.IsSecondPut == use.IsSecondPut
	switch {
	case !isRelated || !isSameKind || !isSameLine(old.Lent, use.Lent):
		return false
	case use.IsSecondPut: // the change may have moved both calls of Put
		return true
	}
	return isSameLine(old.Released, use.Released) && (use.Changed.At == "" || isSameLine(old.Used, use.Used))
}

// RemovedCopies groups the lines at which a change newly shares bytes, as by removing a copy, by their verdict.
type RemovedCopies struct {
	Unsafe    []verdict.AliasCopy // the bytes are used after they became invalid, and the user has not accepted that
	ToReview  []verdict.AliasCopy
	Accepted  []verdict.AliasCopy // the user has accepted the line, or each invalid use of its bytes
	Contained []verdict.AliasCopy // the bytes were only passed to a call, and only read until it returned
	Unshared  []verdict.AliasCopy // the copy is gone, but no bytes are shared
}

// GroupCopies puts each removed copy into exactly one group. uses is the first result of [NewUses].
//
// ToReview gets each copy that fits no other group. That includes a copy whose only invalid use is doubtful, so that
// the copy is still reported.
func GroupCopies(copies []verdict.AliasCopy, uses []verdict.AliasUse) (groups RemovedCopies) {
	for _, c := range copies {
		copyUses := UsesOfCopy(c, uses)
		switch {
		case slices.ContainsFunc(copyUses, func(use verdict.AliasUse) bool { return use.Accepted == "" }):
			groups.Unsafe = append(groups.Unsafe, c)
		case len(copyUses) == 0 && c.State == verdict.CopyContained:
			groups.Contained = append(groups.Contained, c)
		case len(copyUses) == 0 && c.State == verdict.CopyUnshared:
			groups.Unshared = append(groups.Unshared, c)
		case len(copyUses) > 0 || c.Accepted != "":
			groups.Accepted = append(groups.Accepted, c)
		default:
			groups.ToReview = append(groups.ToReview, c)
		}
	}
	return groups
}

// UsesOfCopy returns the uses whose Lent or Changed line is the line of the removed copy c. If c has the state
// CopyInvalid, any line of c's function matches, because a call stack may name another line of the same statement.
func UsesOfCopy(c verdict.AliasCopy, uses []verdict.AliasUse) (found []verdict.AliasUse) {
	isCopy := func(line verdict.CodeLine) bool {
		return line.At == c.Line.At || c.State == verdict.CopyInvalid && line.Function != "" && line.Function == c.Line.Function
	}
	for _, use := range uses {
		if isCopy(use.Lent) || use.Changed.At != "" && isCopy(use.Changed) {
			found = append(found, use)
		}
	}
	return found
}

// isSameLine reports whether a and b may be the same line in two versions of the code. It ignores line numbers, and
// requires only the same function or the same text. Any two lines in test files count as the same.
func isSameLine(a, b verdict.CodeLine) bool {
	inTest := func(l verdict.CodeLine) bool { return strings.Contains(l.At, "_test.go:") }
	return a.Function == b.Function || a.Text != "" && a.Text == b.Text || inTest(a) && inTest(b)
}
