// Package sharing finds the ways of sharing bytes that a change adds. It reads the source and runs no test,
// so each of its findings is a question. Package alias looks for the answers in a run.
//
// # The model
//
// The search is a field-sensitive points-to analysis with function summaries.
//
// [Search] builds both sides of a change with golang.org/x/tools/go/ssa, and reads each edited function into
// a graph of places. A place is an object, a field, or what a field referred to when the call began. The one
// relation says that a place refers to another. Results, channels, goroutines and unknown callees are places
// too, and so are writes, copies, refills and Put. The summary of a callee is applied at each of its calls.
//
// A path from such a sink to some bytes is a flow. Its fact names the origin and the sink without positions,
// so facts can be counted in both versions of a function. Four rules compare the counts. A test whose mark
// fails prints the flows of both versions. If q.last = bytes.Clone(p) becomes q.last = p, they are:
//
//	before  line 5  private              -> memory (field last)
//	before  line 5  parameter []byte #1  -> a copy
//	after   line 5  parameter []byte #1  -> memory (field last)  copyRule
//
// # Files
//
//	places.go, graph.go, order.go   the model
//	instructions.go                 what each instruction adds to it
//	calls.go, conventions.go        calls that can be followed, and those that cannot
//	iterators.go                    a range over a function, as an ordinary loop
//	flows.go, hazards.go            facts, and what ends the life of their bytes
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
//   - What most of the standard library does. It is taken to keep Go's conventions.
//   - Anything beyond a recursion, four pointers, 24 targets of a value, 400 edges of a summary or four
//     passes over a loop.
//
// Reference-counted buffers, double buffers and slabs look like hazards, which is why no finding is a verdict.
//
// Every order in this package is fixed, or the two sides would differ without a reason.
package sharing
