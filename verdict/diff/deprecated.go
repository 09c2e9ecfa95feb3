package diff

import "strings"

// Comparison is the former name of Result.
//
// Deprecated: Use [Result].
type Comparison = Result

// Values of Result.Verdict.
//
// Deprecated: Use Result.Exit.
const (
	VerdictNothing = "NOTHING COMPARED"
	VerdictWorse   = "WORSE"
	VerdictBetter  = "BETTER"
	VerdictSame    = "SAME"
)

// ExitCode returns the exit code of a comparison.
//
// Deprecated: Use Result.Exit.
func ExitCode(c Comparison) int { return c.Exit }

// String describes the cause.
//
// Deprecated: Use Cause.Sentence.
func (c Cause) String() string { return c.Sentence }

// Header returns the columns that WriteCSV writes.
//
// Deprecated: Read the first line of the CSV.
func Header() []string {
	var text strings.Builder
	_ = WriteCSV(&text, Result{}) // a Builder does not fail
	first, _, _ := strings.Cut(text.String(), "\n")
	return strings.Split(first, ",")
}
