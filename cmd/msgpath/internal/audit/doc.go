// Package audit checks msgpath's counters against the work that its node really does.
//
// A counter is only a claim. The audit enforces this rule at run time: every pass over a payload that a route makes in
// msgpath's own packages has a counter for its bytes, or is declared at its line with a reason.
//
// # Passes
//
// A pass is a copy, a clear, a comparison, a loop over bytes, or a call that hands bytes to a library or gets new ones
// from it. rewrite.go has the operations of the language, and library.go has the calls, with the list of those that
// read no payload. An overlay of the go command inserts a call of package probe at each, so no library is compiled
// again and the timed runs keep their build. Each route then runs with small and with large payloads. Work that grows
// with them is work on payloads.
//
// # Counters
//
// A pass belongs to the nearest function on its call stack that counts. That function must count as many hashed,
// encoded and copied bytes as its passes touch. A function includes its function literals. As in msgpath vet, the
// counter in a helper that only counts belongs to the helper's caller.
//
// A decode covers no pass, because a decoder that reads the payload also counts a copy. Each counter, also for a
// decode, must get the Set of one of the route's nodes.
//
// # Declarations
//
// A pass that is not to be counted has this comment, at the end of its line or on the line above:
//
//	//msgpath:pass reason
//
// In a library call of several lines, the pass is on the line of the payload. Declaring the whole call would also hide
// new work in its other arguments.
//
// The comment may also stand at a call that leads to the pass, unless a function that counts, or a library that calls
// back into another function, lies between them. It then covers the passes of one line, and those of lines that the
// route also reaches through a counting function. On a counter, it says that the counted pass is made elsewhere, so
// that the counter covers no other.
//
// A declaration also excuses its line in msgpath vet. The comment //msgpath:uncounted of msgpath vet declares no pass.
// Most of those say that some bytes are no payload, which the audit can check.
//
// # Limits
//
// A declared line may make any number of passes. Nothing checks the bytes of a declared counter, or those of a decode.
// The audit does not see:
//
//   - work that only small payloads cause, or that does not grow with the payload;
//   - a library's work on a struct other than a WakuMessage, unless the library returns the bytes or writes them to
//     memory;
//   - a library's method that is called through an interface of msgpath, other than Read and Write;
//   - bytes that a library stores through a pointer, as sql.Rows.Scan does;
//   - a payload that is a key of a sync.Map, or that is cut into strings of less than 4 kB;
//   - a write to a connection or a file through an interface, which is how a message leaves the node;
//   - a loop that reaches the bytes through package unsafe, as a pointer or as a slice of another type.
package audit
