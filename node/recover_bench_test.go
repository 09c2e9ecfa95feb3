package node_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

// BenchmarkRecover lets a node that was away get 1000 messages of 50 kB from a peer by
// store-sync. The time ends when its archive and its application have them all.
func BenchmarkRecover(b *testing.B) {
	testutil.Slow(b)
	const topic, messages, size = "/waku/2/rs/0/0", 1000, 50_000
	start := func(name string) (*node.Node, <-chan struct{}) {
		seen := make(chan struct{}, messages)
		o := node.Options{Archive: "sqlite:" + filepath.Join(b.TempDir(), name+".db"), Sync: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
		o.SyncOptions.Settle = time.Nanosecond
		o.SyncOptions.Peers = func() []peer.ID { return nil } // the benchmark begins the sessions
		o.Relay = relay.Options{Path: relay.PathZerocopy, Topics: []string{topic}, AllowNoPeers: true, Stages: []relay.Stage{
			func(context.Context, *message.Envelope) error { seen <- struct{}{}; return nil },
		}}
		n, err := node.New(o)
		if err != nil {
			b.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- n.Run(context.WithoutCancel(b.Context())) }()
		b.Cleanup(func() {
			n.Close()
			if err := <-ended; err != nil {
				b.Error(err)
			}
		})
		<-n.Ready()
		return n, seen
	}

	peer, stored := start("peer")
	now := time.Now().UnixNano()
	for i := range messages {
		m := &pb.WakuMessage{Payload: fmt.Appendf(make([]byte, 0, size), "%0*d", size, i), ContentTopic: "/bench/1/recover/proto", Timestamp: new(now + int64(i))}
		if _, err := peer.Relay().Publish(b.Context(), topic, m); err != nil {
			b.Fatal(err)
		}
		<-stored
	}
	b.SetBytes(messages * size)
	for i := range b.N {
		b.StopTimer()
		away, seen := start(fmt.Sprint("away", i))
		if err := away.Connect(b.Context(), peer.AddrInfo()); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		rounds, wire, received := 0, 0, 0
		for more := true; more; {
			r, err := away.Syncer().Sync(b.Context(), peer.ID())
			if err != nil {
				b.Fatal(err)
			}
			rounds += r.Rounds
			wire += int(r.BytesIn + r.BytesOut)
			received += r.Received
			more = r.More
		}
		for range messages {
			<-seen
		}
		if received != messages {
			b.Fatalf("%d messages received, want %d", received, messages)
		}
		b.ReportMetric(float64(rounds), "rounds")
		b.ReportMetric(float64(wire)/messages, "wire-B/msg")
	}
}
