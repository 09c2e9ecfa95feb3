package verdict

// An AliasCopy is a copy that a change has removed, with what the tests showed about its bytes.
type AliasCopy struct {
	// ID is its name in the accept list of msgpath-trace.yaml, such as "review udp.handlePacket". It is
	// never that of an [AliasUse], so accepting a review does not hide a later use of invalid bytes.
	ID       string
	Accepted string // the reason in that list, if the copy is accepted

	Line  CodeLine // in the new code; where the base had it if it could not be located
	State CopyState

	Call   string   // for CopyOutlives, the function that the bytes outlive
	Used   CodeLine // for CopyOutlives, the later use; for CopyWritten, the write
	Reason string   // for CopyUnwatched, a clause such as "no test ran it"; for CopyShared, the test's name
}

// A CopyState says what is known about the bytes of a removed copy.
type CopyState string

// The states of a removed copy. All but CopyInvalid, CopyContained and CopyUnshared need a review.
const (
	CopyInvalid   CopyState = "invalid"   // they were used after they became invalid, which an AliasUse describes
	CopyOutlives  CopyState = "outlives"  // they were used after the call that no longer copies them
	CopyShared    CopyState = "shared"    // putting the copy back breaks a test, so the program wants the sharing
	CopyWritten   CopyState = "written"   // they were changed in place, which their other holders see
	CopyUnwatched CopyState = "unwatched" // no test ran the line, or it could not be located or watched
	CopyContained CopyState = "contained" // in the tests that ran, they were used only within the call
	CopyUnshared  CopyState = "unshared"  // the source has no mutable bytes in its place, so there was nothing to watch
)
