// Package uncounted finds work on messages that no counter covers: decodes,
// encodes, hashes and payload copies. It reads the source of a module as the
// counting build has it, runs nothing, and serves any module.
//
// # Events
//
// An event is a call that does such work. The lists of libraries and names are in
// event.go; in short:
//
//   - decode and encode: protobuf libraries and generated methods; general codecs
//     such as encoding/json, cbor or rlp, where they take a message or a payload.
//   - hash: what ends a cryptographic hash. Writes to the hash are part of the
//     event. Checksums such as xxhash are none.
//   - copy: clone, append, copy, concatenation and conversion of a payload, and
//     clones of protobuf messages. What the compiler does without a copy is none,
//     nor is a part of a payload with a constant end, which is a header.
//
// A message is a protobuf type, a type called …Message, …Msg, …Envelope or …Packet,
// or a struct with bytes or text called Payload, Data, Body or Content. That field is
// the payload. Types of the standard library are no messages.
//
// # The rule
//
// An event is covered if the function around it calls the function of package
// counters for that event, or if all callers of the function cover the call.
// Callers are found in the whole module, also through its interfaces. A function
// that only counts stands for what it calls. A function literal that is passed on,
// returned or stored counts for itself and for what is around it. A function that
// nobody calls, or that is used as a value where nobody counts, covers nothing.
// Where some callers cover and others do not, the calls of the others are found.
//
// A function does more than count if it has an event, if it reads bytes or hands them to another
// module, or if it has a result other than a length, a function, or a value of a parameter's type.
// What it counts is then its own work, and covers nothing in its callers.
//
// # Exceptions
//
// A comment declares that an event is not to be counted, and why:
//
//	//msgpath:uncounted reason
//
// It stands at the end of the line, on the line above, or in the doc comment of a
// function, a variable or a package. An exception without a reason, or without an
// event that needs it, is itself found.
//
// # Limits
//
// Tests, generated files and other modules are left out. A function that counts an
// event once covers all of that kind in it, on every branch. Calls through
// interfaces of other modules, reflection and unsafe are not followed. The copy that
// a copying decoder makes is not asked for.
package uncounted
