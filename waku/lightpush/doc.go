// Package lightpush lets a peer without a relay publish through one, by 19/WAKU2-LIGHTPUSH in its
// versions 3.0.0 and 2.0.0-beta1. A [Server] serves both. [Push] and [PushLegacy] are the clients.
//
// # What success means
//
// A Server answers 200 only if the message is queued for at least one relay peer, and says for how many. That does
// not mean that those peers have received it. Without a relay peer the Server answers 505, so that the client can try
// again. The node's own archive and subscribers still get the message, but only once within the relay's SeenTTL,
// however often the client retries. A message that the relay has sent or received within SeenTTL is not sent again,
// and is answered with 200, because clients push one message through several servers.
//
// The message's bytes are relayed as they were received. The node decodes and hashes them once, and shares the results
// with its archive and filter server through the message's Envelope. Only a message without a timestamp is encoded
// again, with the current time.
//
// # Limits
//
// The message must be within the relay's limits and have a payload, which go-waku requires. The node or one of its
// peers must relay the message's pubsub topic. A request may have 4 KiB besides the message.
//
// # Run and Close
//
// NewServer starts nothing. Run serves until its context ends or Close is called; then it resets the
// streams, waits for all requests and returns nil. A Server runs once.
package lightpush
