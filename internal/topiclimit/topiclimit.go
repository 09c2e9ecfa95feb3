// Package topiclimit defines limits on the pubsub topics that a peer announces to a relay. Without them, one
// peer could announce topics until memory runs out. The relay ignores topics beyond the limits, and relaynode refuses
// to be configured with topics that its peers would ignore.
package topiclimit

const (
	Count = 256 // maximum number of topics per peer; a Waku relay adds room for all shards of a cluster
	Bytes = 512 // maximum length of a topic's name
)
