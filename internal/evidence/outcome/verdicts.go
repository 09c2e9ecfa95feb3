package outcome

// The words with which the lines of a comparison's headline begin.
const (
	VerdictUnusable        = "UNUSABLE"
	VerdictUnsafe          = "UNSAFE" // a failure that corrupts data
	VerdictWorse           = "WORSE"
	VerdictNothingCompared = "NOTHING COMPARED"
	VerdictReview          = "REVIEW"   // a removed copy about which the tests leave a question
	VerdictCostlier        = "COSTLIER" // a rise that does not fail the comparison
	VerdictBetter          = "BETTER"
	VerdictSame            = "SAME"
	VerdictNotCompared     = "NOT COMPARED" // the base of a change has nothing valid to compare with
	VerdictCheaper         = "CHEAPER"
)
