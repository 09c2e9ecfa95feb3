package evidence

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// A Loan says how code got bytes that it does not own. It is the [verdict.AliasUse.Kind].
type Loan string

// The kinds of loans.
const (
	LoanUncopied Loan = "uncopied" // the base (the code before the change) copied the bytes
	LoanReused   Loan = "reused"   // the base allocated the bytes for each use
	LoanString   Loan = "string"   // a string was made of the bytes without a copy
	LoanPool     Loan = "pool"     // the bytes are from a sync.Pool
	LoanBufio    Loan = "bufio"    // the bytes are in a buffer of package bufio
	LoanArgument Loan = "argument" // the bytes are the argument of a method that must not keep them, such as Write
)

// LoanOf returns the kind of loan of a use.
func LoanOf(use verdict.AliasUse) Loan { return Loan(use.Kind) }

// IsRemovedCopy reports whether the loan exists because the change removed a copy or an allocation.
func (l Loan) IsRemovedCopy() bool { return l == LoanUncopied || l == LoanReused }

// An Ending says why borrowed bytes stopped being valid. It is the [verdict.AliasUse.After].
type Ending string

// The endings of loans.
const (
	EndPut         Ending = "put"         // the bytes went back to their pool
	EndAdvanced    Ending = "advanced"    // package bufio has read further
	EndReturned    Ending = "returned"    // the method that borrowed the bytes has returned
	EndOverwritten Ending = "overwritten" // a known call has reused the buffer
	EndChanged     Ending = "changed"     // unknown code has overwritten the bytes
	EndWritten     Ending = "written"     // another holder has written to the bytes

	// EndShared does not end the loan: the bytes are valid, and only outlive a call. It is never a fault.
	// [verdict.CopyOutlives] says the same about a removed copy.
	EndShared Ending = "shared"
)

// EndingOf returns the ending of the loan of a use.
func EndingOf(use verdict.AliasUse) Ending { return Ending(use.After) }

// IsRelease reports whether the holder has lost the memory, and not only its content.
func (e Ending) IsRelease() bool { return e == EndPut || e == EndAdvanced || e == EndReturned }

// IsKnownFromPut reports whether only the line of the Put is known for the pooled bytes of a use. No loan was
// recorded for such bytes, because their buffer was empty at Get or has grown since.
func IsKnownFromPut(use verdict.AliasUse) bool {
	return LoanOf(use) == LoanPool && use.Lent == use.Released
}

// NewUses returns the uses of invalid bytes in after that are not in before. The certain ones were introduced by the
// change. The base may have the doubtful ones too, in tests that did not run there or only in some runs.
//
// A use of bytes that the base copied is new by construction. Any other use is old if the base has one with the same
// borrower and release. Only the first use of a loan is seen, and in concurrent code it is a matter of chance which
// use comes first. So the line of the use must agree only if a changed line is involved.
func NewUses(before, after verdict.Aliasing) (certain, doubtful []verdict.AliasUse) {
	for _, use := range after.Uses {
		isChanged := use.Changed.At != ""
		isSame := func(old verdict.AliasUse) bool {
			sameLoan := old.Kind == use.Kind && old.After == use.After && isSameLine(old.Lent, use.Lent) && isSameLine(old.Released, use.Released)
			return sameLoan && (!isChanged || isSameLine(old.Used, use.Used))
		}
		switch {
		case EndingOf(use) == EndShared:
		case LoanOf(use) != LoanUncopied && slices.ContainsFunc(before.Uses, isSame):
		case !use.Sporadic && (isChanged || !before.Partial):
			certain = append(certain, use)
		default:
			doubtful = append(doubtful, use)
		}
	}
	return certain, doubtful
}

// RemovedCopies groups the findings about shared bytes by what the verdict says about them.
type RemovedCopies struct {
	Unsafe    []verdict.AliasCopy // copies for which a use of invalid bytes is reported
	ToReview  []verdict.AliasCopy
	Accepted  []verdict.AliasCopy // copies whose review, or each of whose uses, is accepted
	Contained []verdict.AliasCopy
	Unshared  []verdict.AliasCopy
}

// SortCopies puts each removed copy into exactly one group. uses are the certain ones of [NewUses].
//
// A copy needs a review unless it belongs to another group. So does a copy whose only invalid use is doubtful, so
// that no copy passes unmentioned.
func SortCopies(copies []verdict.AliasCopy, uses []verdict.AliasUse) (sorted RemovedCopies) {
	for _, c := range copies {
		copyUses := usesOf(c, uses)
		switch {
		case slices.ContainsFunc(copyUses, func(use verdict.AliasUse) bool { return use.Accepted == "" }):
			sorted.Unsafe = append(sorted.Unsafe, c)
		case len(copyUses) == 0 && c.State == verdict.CopyContained:
			sorted.Contained = append(sorted.Contained, c)
		case len(copyUses) == 0 && c.State == verdict.CopyUnshared:
			sorted.Unshared = append(sorted.Unshared, c)
		case len(copyUses) > 0 || c.Accepted != "":
			sorted.Accepted = append(sorted.Accepted, c)
		default:
			sorted.ToReview = append(sorted.ToReview, c)
		}
	}
	return sorted
}

// usesOf returns the uses whose Lent or Changed line is the line of the removed copy c. If c is known to be invalid,
// any line of its function matches, because a call stack may name another line of the same statement.
func usesOf(c verdict.AliasCopy, uses []verdict.AliasUse) (found []verdict.AliasUse) {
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

// isSameLine reports whether a and b are the same line in two versions of the code. The line may have moved, and
// either its text or the name of its function may have changed. Any two lines in test files count as the same.
func isSameLine(a, b verdict.CodeLine) bool {
	inTest := func(l verdict.CodeLine) bool { return strings.Contains(l.At, "_test.go:") }
	return a.Function == b.Function || a.Text != "" && a.Text == b.Text || inTest(a) && inTest(b)
}
