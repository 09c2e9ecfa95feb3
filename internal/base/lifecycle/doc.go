// Package lifecycle keeps the state of a component that runs once, such as a server or a client. The component's
// Run method blocks until the caller's context ends or Close is called, and Close waits for Run to return.
// If Close is called first, Run refuses to start.
//
// A component holds a [Life] and calls it from its own Run, Ready and Close. The package starts no goroutine and
// does not handle a component's errors: Run returns those. [Tasks] ends background work when the component stops, a
// [Warning] limits how much peers can make a component log, and [Sleep] is a pause that a context can end.
// An [Outage] tells one component that another is temporarily unable to work.
package lifecycle
