// Package shell defines the names of the wrapper functions that tracing puts around a small function, and removes
// their frames from call stacks.
//
// A function that defers a call of the recorder is never inlined, so a value that it returns may move to the heap.
// Package instrument therefore renames a small function, which is then called the body, and gives its name to a
// wrapper, the shell. The shell passes a function literal to a runner, which only calls the literal:
//
//	func (h *Header) Marshal() (b []byte) {
//		msgpath_run_Header_Marshal(func() { begin(); b = h.msgpath_body_Marshal(); end(b) })
//		return
//	}
//
// A function literal has a fixed cost in the compiler's inlining budget, whatever it contains. So the compiler
// inlines the shell, and then the literal, because that is called only once. It inlines the body if it would have
// inlined the original. The shell costs its caller about half of the inlining budget, whatever the original's cost
// was, so a caller near the limit may still be inlined differently than in an ordinary build.
package shell
