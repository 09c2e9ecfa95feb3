// Package metadata exchanges cluster and shards with every connected peer, by 66/WAKU2-METADATA.
// nwaku and go-waku disconnect a peer that does not answer, and js-waku uses a server only for the
// shards that the server has announced.
//
// A [Service] sends a request to each peer when a connection is made, whoever dialled, and answers the peer's own
// request. Both request and answer carry the sender's cluster and shards. When the node's shards change, the Service
// announces them within a second, by sending all peers another request. The Service emits a [waku.ShardsAnnounced]
// for the metadata that it receives.
//
// A peer of another cluster is disconnected. One that names no cluster counts as being in cluster 0.
// All others stay connected: peers with other shards, light clients, which name no shards, and peers that do not
// speak the protocol or fail to answer, such as plain gossipsub peers.
//
// # Limits
//
// nwaku reads at most 1,024 bytes. Each shard is written to two protobuf fields, since no one field is read by all
// implementations. So a node with more than 203 shards may announce only its lowest ones, and then logs a warning.
// A Service reads messages of up to 8 KiB, which is enough for all 1,024 shards. An exchange times out after 10 s.
package metadata
