// Package lifecycle keeps the state of a part that runs once: a part is made, its
// Run blocks until the caller's context ends or Close is called, and Close waits for
// Run. Close may come first, and then Run refuses to start.
//
// A part holds a [Life] and calls it from its own Run, Ready and Close. The package
// starts no goroutine and knows no error of a part: Run returns those. [Tasks] ends other work with the
// part, a [Warning] bounds what peers can make a part log, and [Sleep] is a pause that ends with a context.
// An [Outage] tells one part that another cannot work for now.
package lifecycle
