package enr

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/crypto/sha3"
)

const (
	maxRecordSize    = 300
	signatureSize    = 64
	shardsPerCluster = 1024
	minBitmapShards  = 64 // this many shards or more are written as a bitmap
)

// ErrKeyType is the error of Sign for a key that is not secp256k1.
var ErrKeyType = errors.New("enr: a node record needs a secp256k1 key")

// Services is a set of the Waku protocols that a node serves.
type Services uint8

// The services, as bits in the value of the record's key "waku2".
const (
	Relay Services = 1 << iota
	Store
	Filter
	LightPush
)

// A Record is the content of an Ethereum Node Record (EIP-778): a node's addresses, Waku services and shards.
type Record struct {
	Seq      uint64                // sequence number; of two records of a node, the higher Seq is the valid one
	Addrs    []multiaddr.Multiaddr // where peers reach the node, without its peer id
	Services Services
	Cluster  uint16
	Shards   []uint16 // if empty, the record leaves out Cluster too
}

// Sign returns r in its text form, "enr:…", and the addresses that did not fit into it.
func Sign(key crypto.PrivKey, r Record) (text string, omitted []multiaddr.Multiaddr, err error) {
	k, ok := key.(*crypto.Secp256k1PrivateKey)
	if !ok {
		return "", nil, ErrKeyType
	}
	private := (*secp256k1.PrivateKey)(k)
	p := identityPairs(private)
	p["waku2"] = []byte{byte(r.Services)}
	if err := p.setShards(r.Cluster, r.Shards); err != nil {
		return "", nil, err
	}
	for _, a := range sortedByReachability(r.Addrs) {
		withAddr := maps.Clone(p)
		withAddr.addAddr(a)
		if len(encodeRecord(make([]byte, signatureSize), withAddr.signedContent(r.Seq))) > maxRecordSize {
			omitted = append(omitted, a)
			continue
		}
		p = withAddr
	}
	return p.sign(private, r.Seq), omitted, nil
}

// pairs are a record's keys and values.
type pairs map[string][]byte

func identityPairs(key *secp256k1.PrivateKey) pairs {
	return pairs{"id": []byte("v4"), "secp256k1": key.PubKey().SerializeCompressed()}
}

func (p pairs) setShards(cluster uint16, shards []uint16) error {
	if len(shards) == 0 {
		return nil
	}
	shards = slices.Compact(slices.Sorted(slices.Values(shards)))
	if last := shards[len(shards)-1]; last >= shardsPerCluster {
		return fmt.Errorf("enr: shard %d: want 0 to %d", last, shardsPerCluster-1)
	}
	value := binary.BigEndian.AppendUint16(nil, cluster)
	if len(shards) >= minBitmapShards {
		var bitmap [shardsPerCluster / 8]byte
		for _, s := range shards {
			bitmap[s/8] |= 1 << (s % 8)
		}
		p["rsv"] = append(value, bitmap[:]...)
		return nil
	}
	value = append(value, byte(len(shards)))
	for _, s := range shards {
		value = binary.BigEndian.AppendUint16(value, s)
	}
	p["rs"] = value
	return nil
}

// addAddr adds a to p. It replaces values and never modifies one in place, so a shallow clone of p is not affected.
func (p pairs) addAddr(a multiaddr.Multiaddr) {
	if IsPlainTCP(a) {
		ipKey, portKey := "ip", "tcp"
		if a[0].Code() == multiaddr.P_IP6 {
			ipKey, portKey = "ip6", "tcp6"
		}
		if p[ipKey] == nil {
			p[ipKey] = a[0].RawValue()
			p[portKey] = uintBytes(uint64(binary.BigEndian.Uint16(a[1].RawValue())))
			return
		}
	}
	b := a.Bytes()
	p["multiaddrs"] = slices.Concat(p["multiaddrs"], binary.BigEndian.AppendUint16(nil, uint16(len(b))), b)
}

// signedContent returns what a record's signature covers: seq and then the sorted keys with their values, in RLP.
func (p pairs) signedContent(seq uint64) []byte {
	b := appendString(nil, uintBytes(seq))
	for _, key := range slices.Sorted(maps.Keys(p)) {
		b = appendString(appendString(b, []byte(key)), p[key])
	}
	return b
}

// sign returns the signed record in its text form. It cannot use libp2p's signer, which hashes with SHA-256 and
// encodes in DER.
func (p pairs) sign(key *secp256k1.PrivateKey, seq uint64) string {
	content := p.signedContent(seq)
	h := sha3.NewLegacyKeccak256()
	h.Write(encodeList(content))
	signature := ecdsa.SignCompact(key, h.Sum(nil), true)[1:] // r and s, without the recovery code
	return "enr:" + base64.RawURLEncoding.EncodeToString(encodeRecord(signature, content))
}

func encodeRecord(signature, content []byte) []byte {
	return encodeList(append(appendString(nil, signature), content...))
}

// sortedByReachability returns addrs without empty addresses and duplicates. Addresses that more peers can dial
// come first.
func sortedByReachability(addrs []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	var sorted []multiaddr.Multiaddr
	for _, a := range addrs {
		if len(a) > 0 && !slices.ContainsFunc(sorted, a.Equal) {
			sorted = append(sorted, a)
		}
	}
	slices.SortStableFunc(sorted, func(a, b multiaddr.Multiaddr) int {
		return cmp.Or(cmp.Compare(networkRank(a), networkRank(b)), cmp.Compare(transportRank(a), transportRank(b)))
	})
	return sorted
}

func networkRank(a multiaddr.Multiaddr) int {
	switch {
	case manet.IsIPLoopback(a):
		return 2
	case manet.IsPrivateAddr(a):
		return 1
	}
	return 0
}

func transportRank(a multiaddr.Multiaddr) int {
	switch a[len(a)-1].Code() {
	case multiaddr.P_TCP:
		return 0
	case multiaddr.P_WS, multiaddr.P_WSS:
		return 1
	}
	return 2
}

// IsPlainTCP reports whether a is just an IP address and a TCP port. Such an address fits the record's keys ip and
// tcp, which every client reads, or ip6 and tcp6.
func IsPlainTCP(a multiaddr.Multiaddr) bool {
	return len(a) == 2 && (a[0].Code() == multiaddr.P_IP4 || a[0].Code() == multiaddr.P_IP6) &&
		a[1].Code() == multiaddr.P_TCP
}
