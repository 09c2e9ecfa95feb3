package peerio

import (
	"bytes"
	"context"
	"io"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"weak"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"
)

// onOneProcessor sets GOMAXPROCS to 1, so that a sync.Pool hands a freed buffer to whichever goroutine asks next.
func onOneProcessor(t *testing.T) {
	before := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// Frames must not free a field's pooled buffer before its last byte is read, or another stream would overwrite it.
func TestInterleavedStreamsKeepTheirFields(t *testing.T) {
	onOneProcessor(t)
	keep := func(field []byte) []byte { return field }
	reader := Reader{Admit: func(context.Context, int, bool) error { return nil }, Replace: keep}
	var sent [2][]byte
	var streams [2]io.Reader
	for i := range streams {
		for n := range 4 {
			data := bytes.Repeat([]byte{byte(10*i + n)}, 300+100*i) // same pool size class, different length prefixes
			rpc, err := proto.Marshal(&pb.RPC{Publish: []*pb.Message{{Data: data}}})
			if err != nil {
				t.Fatal(err)
			}
			sent[i] = append(sent[i], framed(rpc)...)
		}
		streams[i] = Frames(t.Context(), bytes.NewReader(sent[i]), 1000, reader)
	}
	for at := range len(sent[0]) {
		for i, stream := range streams {
			var got [1]byte
			if _, err := io.ReadFull(stream, got[:]); err != nil || got[0] != sent[i][at] {
				t.Fatalf("byte %d of stream %d is %d, want %d; error %v", at, i, got[0], sent[i][at], err)
			}
		}
	}
}

// A queue must not free a pooled buffer before Write returns, or another peer's queue would overwrite it.
func TestBlockedWritesKeepTheirBytes(t *testing.T) {
	onOneProcessor(t)
	synctest.Test(t, func(t *testing.T) {
		var peers []reader
		for i := range 4 {
			q := newTestQueue()
			peers = append(peers, q.onPipe(t))
			q.send(i, i+1, 1000)
			synctest.Wait()
		}
		for i, peer := range peers {
			if got := numberOf(peer.next()); got != i {
				t.Errorf("peer %d has got the message for peer %d", i, got)
			}
		}
	})
}

// gossipsub hands one RPC to the queues of several peers, and may reuse it afterwards.
func TestQueueNeitherChangesNorKeepsControl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, rpc := newTestQueue(), graft()
		proto.Merge(rpc, ihave())
		want := entriesOf(rpc)
		q.push(rpc)
		if got := entriesOf(rpc); !slices.Equal(got, want) {
			t.Fatalf("the caller's RPC has become %q, want %q", got, want)
		}
		*rpc.Control.Graft[0].TopicID, rpc.Control.Ihave[0].MessageIDs[0] = "reused", "reused"
		newTestQueue().push(rpc)
		peer := q.onPipe(t)
		if got := slices.Concat(entriesOf(peer.next()), entriesOf(peer.next())); !slices.Equal(got, want) {
			t.Errorf("written %q, want %q", got, want)
		}
	})
}

// The queue reuses its slices, which must not keep the last batch in memory.
func TestIdleQueueKeepsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, m := newTestQueue(), newMessage(0, 1000)
		data := weak.Make(&m.Data[0])
		peer := q.onPipe(t)
		q.push(&pb.RPC{Publish: []*pb.Message{m}})
		peer.next()
		synctest.Wait()
		if runtime.GC(); data.Value() != nil {
			t.Error("a written message is still in memory")
		}
	})
}
