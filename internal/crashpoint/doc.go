// Package crashpoint simulates a crash: it kills the process with SIGKILL at a named point in the code. The crash lab
// uses it to kill relays, outboxes and inboxes between any two steps.
//
// Only builds with the tag crashpoints do so. In all others [Enabled] is a false constant, and
// code behind it is not compiled:
//
//	if crashpoint.Enabled {
//		crashpoint.Pass("delivery.published")
//	}
//
// The environment variable [Variable] names the point, and on which pass through it the process dies. With
// "delivery.published:3", the third call of Pass("delivery.published") kills the process. The package knows nothing
// about the code that it interrupts.
package crashpoint

// Variable is the environment variable that says where the process is killed.
const Variable = "MSGPATH_CRASHPOINT"
