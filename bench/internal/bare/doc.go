// Package bare runs plain go-libp2p-pubsub, without msgpath's node. The benchmarks compare msgpath's node with it.
package bare
