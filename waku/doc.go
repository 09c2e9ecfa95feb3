// Package waku defines how a Waku network names things: clusters, shards, their pubsub topics, and the
// shard of a content topic.
//
// A network is a cluster. Its traffic is divided into shards, each of which is one gossipsub topic,
// "/waku/2/rs/CLUSTER/SHARD". An application names a shard itself, or lets [Autoshard] derive one
// from its content topic. Autosharding needs the number of shards in the network, which is not on
// the wire: all nodes and clients must be configured with the same number.
//
// The protocols are in the packages below this one and in packages relay and filter. Package node
// runs them together.
package waku
