// Package shell names the frames that tracing puts around a small function, and removes them from
// call stacks.
//
// A function with a deferred call of the recorder is never inlined, so what it returns moves to the heap. Package
// instrument therefore renames a small function, the body, and gives its name to a wrapper, the shell:
//
//	func (h *Header) Marshal() (b []byte) {
//		msgpath_run_Header_Marshal(func() { begin(); b = h.msgpath_body_Marshal(); end(b) })
//		return
//	}
//
// The compiler charges a function literal a fixed cost against its inlining budget, so it inlines the shell, and
// then the literal, which is called once. It inlines the body if it would have inlined the original. The shell
// costs its caller about half of the inlining budget, whatever the original's cost was, so a caller near that
// budget may still be inlined differently.
package shell
