// Package sharing finds the ways of sharing bytes that a change adds. It reads the source and runs no test,
// so each of its findings is a question. Package alias looks for the answers in a run: it puts a removed copy
// back, runs the tests, and watches how the bytes of that copy are used.
//
// # The model
//
// The search is a field-sensitive points-to analysis with function summaries.
//
// [Search] builds both sides of a change, the base and the working tree, with golang.org/x/tools/go/ssa (the
// builder), and reads each edited function into a graph of places. A place is an object, a field, or what a field
// referred to when the call began. An edge says that one place refers to another. Results, channels, goroutines and
// unknown callees are places too, and so are writes, copies, refills and Put. A refill starts a buffer's content
// over, as r.Read(b) and b[:0] do. The summary of a callee is applied at each of its calls.
//
// A sink is a place that bytes go to, such as a result or a field of a parameter. A path from a sink to some bytes
// is a flow. The flow's fact names the origin of the bytes and the sink without positions, so facts can be counted
// in both versions of a function. Bytes that the function allocates are private, unless they have a hazard or a
// loop hands them out. A hazard is something that invalidates bytes while a sink may still hold them.
//
// Four rules compare the counts. A test whose expected findings differ prints the flows of both versions.
// If q.last = bytes.Clone(p) becomes q.last = p, the flows are:
//
//	before  line 5  private              -> memory (field last)
//	before  line 5  parameter []byte #1  -> a copy
//	after   line 5  parameter []byte #1  -> memory (field last)  copyRule
//
// # Files
//
//	places.go, graph.go, order.go   the model
//	instructions.go                 what each instruction adds to the model
//	calls.go, conventions.go        calls that can be followed, and those that cannot
//	iterators.go                    a range over a function, as an ordinary loop
//	flows.go, hazards.go            facts, and what invalidates their bytes
//	holders.go                      new bytes that go to several sinks
//	rules.go                        the four rules
//	locate.go, words.go             the line of a finding, the expression to watch, and the sentence
//	watches.go, traced.go           removed copies that only a run or a trace can judge
//	tokens.go                       the lines that take the token of a bufio.Scanner
//	print_test.go                   the flows as text
//
// # What it cannot see
//
//   - Conditions. A copy that an option or a narrower if statement now skips is missed, unless a trace shows it.
//   - Code behind an interface, a function value or reflection. Their results count as somebody else's bytes.
//   - What most of the standard library does. It is assumed to follow Go's conventions.
//   - Anything beyond a recursion, four pointers, 24 targets of a value, 400 edges of a summary or four
//     passes over a loop.
//
// Reference-counted buffers, double buffers and slabs look like hazards, which is why no finding is a verdict.
//
// Everything in this package is visited in a deterministic order, or the two sides would differ without a reason.
package sharing
