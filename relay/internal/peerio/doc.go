// Package peerio carries gossipsub's RPCs between a node and its peers. gossipsub decides what goes to
// whom; this package decides when, and what is dropped.
//
// A [Host] is the libp2p host that gossipsub is given. It yields a peer's RPCs one field at a time, as
// fast as the [Reader] admits them. What gossipsub writes is discarded: the caller passes each RPC to
// [Host.Send] instead, so that a slow peer blocks nothing and all peers share the bytes of a message.
//
// Each peer has a link, which lasts while the peer is connected and replaces its stream when that fails.
// The link owns a queue with two lanes. Control goes first. A message that has waited for Options.MaxWait,
// or for less on a link that stays overloaded, is dropped, and so is one that finds the queue full. Nobody
// waits for a queue, unless it asks for the [Backlog] and chooses to.
//
// A link outlives its streams because gossipsub would write to a dead connection until it times out,
// and then forget the peer's subscriptions. A link that has been behind writes small pieces, so that
// yamux's buffer does not become a second queue.
//
// [New] starts nothing. [Host.Run] expires the queues until [Host.Close]; [Host.Drain] comes before that.
package peerio
