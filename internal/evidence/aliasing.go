package evidence

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// A Loan says how code came by bytes that it does not own. It is the [verdict.AliasUse.Kind].
type Loan string

// The kinds of loans.
const (
	LoanUncopied Loan = "uncopied" // the base copied the bytes
	LoanReused   Loan = "reused"   // the base allocated them for each use
	LoanString   Loan = "string"   // a string was made of them without a copy
	LoanPool     Loan = "pool"     // they are from a sync.Pool
	LoanBufio    Loan = "bufio"    // they are in the buffer of package bufio
	LoanArgument Loan = "argument" // they are the argument of a method that must not keep it, such as Write
)

// LoanOf returns the kind of loan of a use.
func LoanOf(use verdict.AliasUse) Loan { return Loan(use.Kind) }

// IsRemovedCopy reports whether the loan exists because the change removed a copy or an allocation.
func (l Loan) IsRemovedCopy() bool { return l == LoanUncopied || l == LoanReused }

// An Ending says why borrowed bytes stopped being valid. It is the [verdict.AliasUse.After].
type Ending string

// The endings of loans.
const (
	EndPut         Ending = "put"         // they went back to their pool
	EndAdvanced    Ending = "advanced"    // package bufio has read on
	EndReturned    Ending = "returned"    // the method that borrowed them has returned
	EndOverwritten Ending = "overwritten" // a known call has reused their buffer
	EndChanged     Ending = "changed"     // unknown code has overwritten them
	EndWritten     Ending = "written"     // another holder has written to them

	// EndShared is no ending: the bytes are valid, and only outlive a call. It is never a fault.
	// [verdict.CopyOutlives] says the same about a removed copy.
	EndShared Ending = "shared"
)

// EndingOf returns the ending of the loan of a use.
func EndingOf(use verdict.AliasUse) Ending { return Ending(use.After) }

// IsRelease reports whether the holder has lost the memory, and not only its content.
func (e Ending) IsRelease() bool { return e == EndPut || e == EndAdvanced || e == EndReturned }

// IsKnownFromPut reports whether the bytes of a use had no loan, so that only the line of their Put is known.
// Their buffer was empty at Get, or has grown since.
func IsKnownFromPut(use verdict.AliasUse) bool {
	return LoanOf(use) == LoanPool && use.Lent == use.Released
}

// NewUses returns the uses of invalid bytes that a change has introduced, and apart from them those
// that the base may have too, in tests that did not run there or only in some runs.
//
// Bytes that the base copied are new by construction. Any other use is old if the base has one with
// the same borrower and release. Only the first use of a loan is seen, and in concurrent code that
// is a matter of chance, so the place of the use must agree only if a changed line is involved.
func NewUses(before, after verdict.Aliasing) (certain, doubtful []verdict.AliasUse) {
	for _, use := range after.Uses {
		isChanged := use.Changed.At != ""
		isSame := func(old verdict.AliasUse) bool {
			sameLoan := old.Kind == use.Kind && old.After == use.After && sameLine(old.Lent, use.Lent) && sameLine(old.Released, use.Released)
			return sameLoan && (!isChanged || sameLine(old.Used, use.Used))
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

// RemovedCopies are the findings about shared bytes, by what the verdict says about them.
type RemovedCopies struct {
	Unsafe    []verdict.AliasCopy // a use of invalid bytes is reported for them
	ToReview  []verdict.AliasCopy
	Accepted  []verdict.AliasCopy // their review, or each of their uses, is accepted
	Contained []verdict.AliasCopy
	Unshared  []verdict.AliasCopy
}

// SortCopies puts each removed copy into exactly one group. uses are the certain ones of [NewUses].
//
// A copy needs a review unless something else accounts for it. That includes one which is invalid
// only by a doubtful use, so that no copy passes without a word.
func SortCopies(copies []verdict.AliasCopy, uses []verdict.AliasUse) (sorted RemovedCopies) {
	for _, c := range copies {
		own := usesOf(c, uses)
		switch {
		case slices.ContainsFunc(own, func(use verdict.AliasUse) bool { return use.Accepted == "" }):
			sorted.Unsafe = append(sorted.Unsafe, c)
		case len(own) == 0 && c.State == verdict.CopyContained:
			sorted.Contained = append(sorted.Contained, c)
		case len(own) == 0 && c.State == verdict.CopyUnshared:
			sorted.Unshared = append(sorted.Unshared, c)
		case len(own) > 0 || c.Accepted != "":
			sorted.Accepted = append(sorted.Accepted, c)
		default:
			sorted.ToReview = append(sorted.ToReview, c)
		}
	}
	return sorted
}

// usesOf returns the uses that blame the line of a removed copy. A copy that is known to be invalid also
// has those that blame its function, because a call stack may name another line of the same statement.
func usesOf(c verdict.AliasCopy, uses []verdict.AliasUse) (own []verdict.AliasUse) {
	isCopy := func(line verdict.CodeLine) bool {
		return line.At == c.Line.At || c.State == verdict.CopyInvalid && line.Function != "" && line.Function == c.Line.Function
	}
	for _, use := range uses {
		if isCopy(use.Lent) || use.Changed.At != "" && isCopy(use.Changed) {
			own = append(own, use)
		}
	}
	return own
}

// sameLine survives moved lines, and either an edit of the line or a renamed function. All tests count as one.
func sameLine(a, b verdict.CodeLine) bool {
	inTest := func(l verdict.CodeLine) bool { return strings.Contains(l.At, "_test.go:") }
	return a.Function == b.Function || a.Text != "" && a.Text == b.Text || inTest(a) && inTest(b)
}
