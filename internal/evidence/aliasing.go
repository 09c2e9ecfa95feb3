package evidence

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// Uncopied is the [verdict.AliasUse.Kind] of bytes that the base copied.
const Uncopied = "uncopied"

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
		case use.Kind != Uncopied && slices.ContainsFunc(before.Uses, isSame):
		case !use.Sporadic && (isChanged || !before.Partial):
			certain = append(certain, use)
		default:
			doubtful = append(doubtful, use)
		}
	}
	return certain, doubtful
}

// sameLine survives moved lines, and either an edit of the line or a renamed function. All tests count as one.
func sameLine(a, b verdict.CodeLine) bool {
	inTest := func(l verdict.CodeLine) bool { return strings.Contains(l.At, "_test.go:") }
	return a.Function == b.Function || a.Text != "" && a.Text == b.Text || inTest(a) && inTest(b)
}
