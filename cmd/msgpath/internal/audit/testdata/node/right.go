package node

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"io"
	"runtime"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
)

// Right has the cases without a finding.
var Right = []func(*Node, []byte){
	lookUpNames, reslice, readHeader, compareHeader, store, arrange, send,
	countedHash, countedByHelper, countedByWrapper, countedByDefer, countedInChunks, countedInCallback,
	countedThroughReader, countedBase64, countedMarshal, sharedDigest, declared, declaredSharedHash, keepCompiling,
}

// lookUpNames stands for a node that polls more often while it waits for a large payload.
func lookUpNames(_ *Node, b []byte) {
	statements := make(map[string]bool)
	query := strings.Repeat("SELECT ", 100)
	for range len(b) / 100 {
		_ = statements[query]
	}
}

func reslice(_ *Node, b []byte) {
	_ = slices.Clip(b)
	_ = slices.Grow(b[:len(b)-1], 1)
	for range slices.Chunk(b, 1024) {
	}
}

func readHeader(n *Node, b []byte) {
	r := bytes.NewReader(b)
	_, _ = binary.ReadUvarint(r)
	r.Reset(b)
	_, _ = io.ReadFull(r, n.buffer[:8])
	_, _ = r.Read(n.buffer[:8])
	_, _ = bytes.NewBuffer(b).ReadByte()
	_ = strings.NewReader(asString(b))
	_, _ = binary.Uvarint(b)
	_ = binary.BigEndian.Uint32(b)
	_, _, _ = protowire.ConsumeTag(b)
	_ = checksum(b[:64])
	for i, c := range b {
		if n.sum += uint64(c); i == 10 {
			break
		}
	}
}

func compareHeader(_ *Node, b []byte) {
	magic := []byte("magic")
	_ = bytes.HasPrefix(b, magic) || bytes.HasSuffix(b, magic) || bytes.Equal(b, magic) || bytes.Equal(b, nil)
	_ = bytes.TrimPrefix(b, magic)
	_ = bytes.TrimRight(bytes.TrimSpace(b), "\r\n")
	_, _ = bytes.CutSuffix(b, magic)
	_ = strings.HasPrefix(asString(b), "magic") || string(b) == "magic"
}

func store(_ *Node, b []byte) {
	var m sync.Map
	m.Store(1, b)
	m.LoadOrStore(2, b)
	var pool sync.Pool
	pool.Put(b)
	var value atomic.Value
	value.Store(b)
	_ = context.WithValue(context.Background(), &m, b)
	runtime.KeepAlive(b)
	var last atomic.Pointer[pb.WakuMessage]
	last.Store(&pb.WakuMessage{Payload: b})
}

func arrange(_ *Node, b []byte) {
	parts := slices.Insert([][]byte{b}, 0, b)
	slices.Reverse(slices.Clone(parts))
	messages := []*pb.WakuMessage{{Payload: b}, {Payload: b}}
	sort.Slice(messages, func(i, j int) bool { return i < j })
	slices.SortFunc(messages, func(x, y *pb.WakuMessage) int { return proto.Size(x) - proto.Size(y) })
}

func send(n *Node, b []byte) {
	_, _ = n.stream.Write(b)
	_, _ = (&connection{n.stream}).Write(b)
	_, _ = io.Writer(&forwarder{n.stream}).Write(b)
	_, _ = io.Copy(n.stream, bytes.NewReader(b))
	_, _ = bytes.NewReader(b).WriteTo(n.stream)
}

func countedHash(n *Node, b []byte) {
	_ = checksum(b)
	counters.Hash(n.Counts, site, len(b))
}

func countedByHelper(n *Node, b []byte) {
	_ = checksum(b)
	n.countHash(len(b))
}

func countedByWrapper(n *Node, b []byte) { _ = n.copied(bytes.Clone(b)) }

func countedByDefer(n *Node, b []byte) {
	defer n.hashing(len(b))()
	_ = checksum(b)
}

func countedInChunks(n *Node, b []byte) {
	counters.Hash(n.Counts, site, len(b))
	hashChunks(b)
}

func hashChunks(b []byte) {
	for chunk := range slices.Chunk(b, 1000) {
		_ = checksum(chunk)
	}
}

func countedInCallback(n *Node, b []byte) {
	var running sync.WaitGroup
	running.Go(func() { _ = checksum(b) })
	running.Wait()
	counters.Hash(n.Counts, site, len(b))
}

func countedThroughReader(n *Node, b []byte) {
	_, _ = io.Copy(n.hash, bytes.NewReader(b))
	counters.Hash(n.Counts, site, len(b))
}

func countedBase64(n *Node, b []byte) {
	base64.StdEncoding.Encode(n.buffer[:2*len(b)], b)
	counters.Encode(n.Counts, site, len(b))
}

func countedMarshal(n *Node, b []byte) {
	var m proto.Message = &pb.WakuMessage{Payload: b}
	wire, _ := proto.Marshal(m)
	counters.Encode(n.Counts, site, len(wire))
}

func sharedDigest(n *Node, b []byte) {
	_ = checksum(b[:32])
	counters.Hash(n.Counts, site, len(b))
	counters.IDHashShared(n.Counts, site, len(b))
}

func declared(n *Node, b []byte) {
	copy(n.buffer, b) //msgpath:pass at the end of the line
	//msgpath:pass on the line above
	copy(n.buffer, b)
	copy(n.buffer, b) // another comment //msgpath:pass after another comment
	_ = checksum(b)   //msgpath:pass at a call that leads to the pass
}

// declaredSharedHash declares a call of a hash with two lines, one of them below a library's iterator.
func declaredSharedHash(n *Node, b []byte) {
	countedInHalves(n, b)
	verifyHash(b)
}

func countedInHalves(n *Node, b []byte) {
	hashHalves(n, b)
	counters.Hash(n.Counts, site, len(b))
}

func verifyHash(b []byte) {
	hashHalves(New(), b) //msgpath:pass verifies the hash
}

func hashHalves(n *Node, b []byte) {
	for chunk := range slices.Chunk(b[:len(b)/2], 1000) {
		_, _ = n.hash.Write(chunk)
	}
	_, _ = n.hash.Write(b[len(b)/2:])
}

// keepCompiling has forms that a careless probe would break.
func keepCompiling(n *Node, b []byte) {
	var sums [2]struct{ b [4]byte }
	const size = len(sums[b[0]].b)
	var buffer bytes.Buffer
	_, _ = buffer.Read(n.buffer)
	_, _ = (*bytes.Buffer).Write(&buffer, b[:size])
	_ = bytes.Equal(split(b))
	_ = bytes.Contains(split(b))
	var clone func([]byte) []byte = slices.Clone
	_ = clone
	defer copy(n.buffer, b[:1])
	defer clear(b[:1])
}

func split(b []byte) (first, second []byte) { return b[:1], b[1:2] }
