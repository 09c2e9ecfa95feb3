// Package topiclimit has the bounds of the pubsub topics that a relay heeds of a peer. Without them one
// peer could announce topics until memory is gone. The relay applies them, and relaynode refuses topics
// of its own that peers would ignore.
package topiclimit

const (
	Count = 256 // topics of one peer, beside the shards of a Waku cluster
	Bytes = 512 // of a topic's name
)
