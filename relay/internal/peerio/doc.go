// Package peerio carries gossipsub's RPCs between a node and its peers. gossipsub decides what goes to
// whom; this package decides when, and what is dropped.
//
// A [Host] is the libp2p host that gossipsub is given. It passes a peer's RPCs to gossipsub one protobuf field at a
// time, and a [Reader] can delay each field. What gossipsub writes is discarded: the caller passes each RPC to
// [Host.Send] instead, so that a slow peer blocks nothing and all peers share the bytes of a message.
//
// Each peer has a link, which is the sending side of this node's connection to it. A link lasts while the peer is
// connected, and replaces its stream when the stream fails. It owns a queue, in which control (subscriptions and
// gossipsub's control messages) goes before messages. A message is dropped if it finds the queue full or has waited
// for Options.MaxWait, or for less on a link that stays overloaded. Sending never blocks, but a caller may ask for the
// [Backlog] and choose to wait.
//
// A link replaces its streams itself, because gossipsub would write to a dead connection until it times out, and then
// forget the peer's subscriptions. A link that has fallen behind makes small writes, so that yamux's buffer does not
// become a second queue.
//
// A greeting is the RPC with which each stream begins, see Options.Greeting. A label is the seqno by which package
// trees routes a message.
//
// [New] starts nothing. [Host.Run] drops expired messages until [Host.Close]. Call [Host.Drain] before Close.
package peerio
