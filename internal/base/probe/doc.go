// Package probe records, by call stack, the bytes that the node's code works on and the bytes that it counts.
//
// No file of the node imports this package. Package cmd/msgpath/internal/audit inserts the calls into a build of its
// own, explains the rule, and judges what [Growth] returns. A probe returns its argument or an equivalent, so that it
// can stand inside an expression. All probes are safe for concurrent use.
package probe
