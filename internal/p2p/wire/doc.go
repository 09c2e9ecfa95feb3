// Package wire has the code that Waku's request protocols share. These are metadata, store, light push and filter.
//
// A frame is a protobuf message prefixed with its length as an unsigned varint. [ReadFrame] and [WriteFrame] read and
// write frames. [Scan] and the Append functions read and write their fields. The protocols do not use generated code
// for writing, because it leaves out empty fields that nwaku requires.
//
// A stream carries one request and one response. [Serve] is the server's side and [Exchange] the
// client's. A [Limiter] bounds the rate of each peer's requests. msgpath's own confirmation protocol
// (node/internal/confirm) has a different frame format, and uses only [Limiter] and [Streams].
//
// # Limits
//
// Memory for a frame is allocated as its bytes arrive, not according to its announced length. The host's resource
// manager bounds the number of streams. Each connection may keep one silent stream (one that has sent nothing yet)
// per protocol for as long as it likes, because js-waku opens streams before it needs them.
package wire
