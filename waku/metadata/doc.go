// Package metadata exchanges cluster and shards with every connected peer, by 66/WAKU2-METADATA.
// nwaku and go-waku disconnect a peer that does not answer, and js-waku uses a server only for the
// shards that it has named.
//
// A [Service] asks each peer when a connection is made, whoever dialled, and answers the peer's own
// request. Both messages carry the sender's cluster and shards. When the node's shards change, it asks
// all peers again within a second, which tells them the new ones.
//
// A peer of another cluster is disconnected. One that names no cluster counts as being in cluster 0.
// All others stay: peers with other shards, light clients, which name none, and peers that do not
// speak the protocol or fail to answer, such as plain gossipsub peers.
//
// # Limits
//
// nwaku reads at most 1,024 bytes, and each shard is written twice, since no one field is read by all
// implementations. So a node with more than 203 shards may name only its lowest ones, and logs that.
// Messages of up to 8 KiB are read, which holds all 1,024 shards. An exchange may take 10 s.
package metadata
