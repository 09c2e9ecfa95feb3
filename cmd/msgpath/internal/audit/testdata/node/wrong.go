package node

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
)

// Wrong has the cases with findings.
var Wrong = []func(*Node, []byte){
	builtins, loops, stringOperators, libraries, readers, writers, indirect,
	secondHash, secondHashBesideHelper, refundedHash, decodeIsNoCover, declaredCounter, zeroSet, otherSet,
	withoutReason, callbackOfDeclaredCall, newWorkBelowDeclaredCall,
}

func builtins(n *Node, b []byte) {
	copy(n.buffer, b)                // want 1 pass over each payload on the route first, with no counter
	_ = append(n.buffer[:0], b...)   // want 1 pass
	clear(n.buffer[:len(b)])         // want 1 pass
	_ = string(b)                    // want 1 pass
	_ = []byte(asString(b))          // want 1 pass
	copy(n.buffer, b[:len(b)/2])     // want 0.5 passes
	defer copy(n.buffer, b)          // want 1 pass
	_ = appendAll(n.buffer[:0:0], b) // want 1 pass
}

func appendAll[E any](to, from []E) []E { return append(to, from...) }

func loops(n *Node, b []byte) {
	for _, c := range b { // want pass
		n.sum += uint64(c)
	}
	for i := range b {
		n.sum += uint64(b[i]) // want pass
	}
	for i := 0; i+8 <= len(b); i += 8 {
		n.sum += binary.LittleEndian.Uint64(b[i:]) // want pass
	}
	for r := bytes.NewReader(b); r.Len() > 0; {
		_, _ = r.ReadByte() // want pass
	}
}

func stringOperators(_ *Node, b []byte) {
	seen := make(map[string]bool)
	_ = seen[string(b)]            // want 1 pass
	_ = asString(b) == asString(b) // want 1 pass
	s := "a" + asString(b) + "z"   // want 1 pass
	s += asString(b)               // want 1 pass
}

func libraries(_ *Node, b []byte) {
	_ = crc32.ChecksumIEEE(b)                                                                       // want 1 pass
	_ = checksum(b)                                                                                 // want (from
	_ = ed25519.Verify(make([]byte, ed25519.PublicKeySize), b, make([]byte, ed25519.SignatureSize)) // want 1 pass
	_ = bytes.Equal(b, b)                                                                           // want 1 pass
	_ = bytes.HasPrefix(b, b)                                                                       // want 1 pass
	_ = bytes.TrimLeft(b, "\x01")                                                                   // want 1 pass
	_ = bytes.IndexByte(b, 0)                                                                       // want 1 pass
	_ = slices.Contains(b, 0)                                                                       // want 1 pass
	_ = bytes.Join([][]byte{b, b}, nil)                                                             // want 2 passes
	_ = proto.Clone(&pb.WakuMessage{Payload: b})                                                    // want 1 pass
	_, _ = json.Marshal(struct{ B []byte }{b})                                                      // want 1.33 passes
	format(b)                                                                                       // want 1 pass
}

func format(args ...any) { _ = fmt.Sprint(args...) }

func readers(n *Node, b []byte) {
	_, _ = io.Copy(n.hash, bytes.NewReader(b))                                        // want 1 pass
	_, _ = io.CopyBuffer(n.hash, io.LimitReader(bytes.NewBuffer(b), 1<<20), n.buffer) // want 2 passes
	_, _ = bytes.NewReader(b).WriteTo(n.hash)                                         // want 1 pass
	_, _ = bytes.NewReader(b).Read(n.buffer)                                          // want 1 pass
}

func writers(n *Node, b []byte) {
	_, _ = embeddedHash{n.hash}.Write(b)                                 // want 1 pass
	_, _ = n.hash.Write(b)                                               // want 1 pass
	_, _ = io.Writer(&embeddedHash{n.hash}).Write(b)                     // want 1 pass
	_, _ = io.Writer(forwarder{n.hash}).Write(b)                         // want 1 pass
	_, _ = new(bytes.Buffer).Write(b)                                    // want 1 pass
	_ = json.NewEncoder(new(bytes.Buffer)).Encode(struct{ B []byte }{b}) // want 1.33 passes
}

var sum256 = sha256.Sum256

func indirect(_ *Node, b []byte) {
	_ = sum256(b) // want 1 pass
}

func secondHash(n *Node, b []byte) {
	_ = checksum(b)
	_ = checksum(b) // want 2 passes over each payload on the route first, but node.secondHash counts 1
	counters.Hash(n.Counts, site, len(b))
}

func secondHashBesideHelper(n *Node, b []byte) {
	countedByHelper(n, b)
	n.countHash(len(b))
	_ = checksum(b)
	_ = checksum(b) // want but node.secondHashBesideHelper counts 1
}

func refundedHash(n *Node, b []byte) {
	_ = checksum(b) // want but node.refundedHash counts 0
	counters.Hash(n.Counts, site, len(b))
	counters.IDHashShared(n.Counts, site, len(b))
}

func decodeIsNoCover(n *Node, b []byte) {
	copy(n.buffer, b) // want with no counter
	counters.Decode(n.Counts, site, len(b))
}

func declaredCounter(n *Node, b []byte) {
	counters.Encode(n.Counts, site, len(b)) //msgpath:pass a caller encodes b
	copy(n.buffer, b)                       // want with no counter
}

func zeroSet(_ *Node, b []byte) {
	_ = checksum(b)
	counters.Hash(counters.Set{}, site, len(b)) // want this counter gets a counters.Set of no node
}

func otherSet(_ *Node, b []byte) {
	counters.Decode(counters.New(), site, len(b)) // want this counter gets a counters.Set of no node
}

func withoutReason(n *Node, b []byte) {
	//msgpath:pass
	copy(n.buffer, b) // want 1 pass
}

func callbackOfDeclaredCall(n *Node, b []byte) {
	new(sync.Once).Do(copier(n, b)) //msgpath:pass covers no callback
}

func copier(n *Node, b []byte) func() {
	return func() {
		copy(n.buffer, b) // want with no counter
	}
}

func newWorkBelowDeclaredCall(n *Node, b []byte) {
	copyAndScan(n, b) //msgpath:pass copies b
}

func copyAndScan(n *Node, b []byte) {
	copy(n.buffer, b)
	_ = bytes.IndexByte(b, 0) // want covers only one line
}
