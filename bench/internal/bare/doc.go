// Package bare runs go-libp2p-pubsub without a node of this project, for the benchmarks that the node
// is compared with.
package bare
