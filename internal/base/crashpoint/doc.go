// Package crashpoint simulates a crash: it kills the process with SIGKILL at a named point in the code. The crash lab
// uses it to kill relays, outboxes and inboxes between any two steps.
//
// Crash points work only in builds with the tag crashpoints. In all other builds [Enabled] is the constant false, so
// the compiler removes the code that it guards:
//
//	if crashpoint.Enabled {
//		crashpoint.Pass("delivery.published")
//	}
//
// The environment variable [Variable] names the point, and says how often it must be reached before the process dies.
// With "delivery.published:3", the third call of Pass("delivery.published") kills the process. The package knows
// nothing about the code that it interrupts.
package crashpoint

// Variable is the environment variable that says where the process is killed.
const Variable = "MSGPATH_CRASHPOINT"
