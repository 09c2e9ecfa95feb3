// Package enr builds a node's record in the format of EIP-778, with Waku's keys. It signs
// records and does not read them.
//
// # Keys
//
//	id, secp256k1  the identity scheme "v4" and the public key, from which the peer id follows
//	ip, tcp        the first plain TCP address over IPv4
//	ip6, tcp6      the same for IPv6
//	multiaddrs     other addresses, each as 2 bytes of length and the binary multiaddr
//	waku2          the [Services], in one byte
//	rs             cluster, number of shards and shards, for 1 to 63 shards
//	rsv            cluster and a bit for each shard, for 64 or more
//
// There is no udp key, because that key would announce a discv5 port.
//
// # Size
//
// A record has at most 300 bytes. Identity, services and shards always fit. They leave about 150 bytes for
// addresses if the node has one shard, and 30 bytes if it has 63 shards or more. [Sign] adds public
// addresses and DNS names first, then private addresses, then loopback. Within each group it adds
// plain TCP, then WebSocket, then the rest, and otherwise keeps the given order. It returns the
// addresses for which there was no room.
//
//msgpath:uncounted encodes and hashes a node's record, no message
package enr
