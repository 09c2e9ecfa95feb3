package verdict

// An AliasCopy is a line at which a change may share bytes that the base did not, as by removing a copy, with
// what the tests showed about those bytes.
type AliasCopy struct {
	// ID is its name in the accept list of msgpath-trace.yaml, such as "review udp.handlePacket". It is
	// never that of an [AliasUse], so accepting a review does not hide a later use of invalid bytes.
	ID       string
	Accepted string // the reason in that list, if the copy is accepted

	Line  CodeLine // in the new code
	State CopyState

	// Finding is a clause that says what the line does, such as "now appends to the caller's header", and
	// Question is what a reviewer has to decide. If they are empty, the line no longer copies.
	Finding, Question string

	Call   string   // for CopyOutlives, the function that the bytes outlive
	Used   CodeLine // for CopyOutlives, the later use; for CopyWritten, the write
	Reason string   // for CopyUnwatched, a clause such as "no test ran it"; for CopyShared, the test's name
}

// A CopyState says what the tests showed about the bytes of an [AliasCopy].
type CopyState string

// The states of an [AliasCopy]. All but CopyInvalid, CopyContained and CopyUnshared need a review.
const (
	CopyInvalid   CopyState = "invalid"   // they were used after they became invalid, which an AliasUse describes
	CopyOutlives  CopyState = "outlives"  // they were used after the call that no longer copies them
	CopyShared    CopyState = "shared"    // putting the copy back breaks a test, so the program wants the sharing
	CopyWritten   CopyState = "written"   // they were changed in place, which their other holders see
	CopyUnwatched CopyState = "unwatched" // no test ran the line, or its bytes could not be watched
	CopyOpen      CopyState = "open"      // no run can answer the question, or the runs showed nothing more
	CopyContained CopyState = "contained" // they merely went to a call, and the tests only read them before it returned
	CopyUnshared  CopyState = "unshared"  // nothing is shared in place of a removed copy; msgpath check leaves these out
)
