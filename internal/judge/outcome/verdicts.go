package outcome

// The words with which the lines of a comparison's headline begin.
const (
	VerdictUnusable        = "UNUSABLE"
	VerdictUnsafe          = "UNSAFE" // a failure that corrupts data
	VerdictWorse           = "WORSE"
	VerdictNothingCompared = "NOTHING COMPARED"
	VerdictReview          = "REVIEW"   // a copy was removed, and the tests do not show whether that is safe
	VerdictCostlier        = "COSTLIER" // a rise that does not fail the comparison
	VerdictBetter          = "BETTER"
	VerdictSame            = "SAME"
	VerdictNotCompared     = "NOT COMPARED" // no benchmark ran a changed function, or none could be compared
	VerdictCheaper         = "CHEAPER"      // the counterpart of VerdictCostlier, for a fall
)
