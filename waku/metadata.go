package waku

// MetadataProtocol is the id of 66/WAKU2-METADATA, by which peers tell each other their cluster and shards.
const MetadataProtocol = "/vac/waku/metadata/1.0.0"

// ShardsAnnounced is emitted on the event bus of a node's host when a peer of its cluster has sent its metadata.
// The node's method PeerShards then returns the peer's new shards.
type ShardsAnnounced struct{}
