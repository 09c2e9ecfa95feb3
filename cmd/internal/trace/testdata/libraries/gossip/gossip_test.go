// Package gossip is the relay of docs/trace.md as a benchmark: two gossipsub nodes in one
// process, with signed JSON messages. BYTES is the size of a message, and EXTRA adds work.
package gossip

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
)

var (
	size, _ = strconv.Atoi(cmp.Or(os.Getenv("BYTES"), "13300"))
	extra   = os.Getenv("EXTRA")
	kept    []byte
)

type note struct{ Body []byte }

type node struct {
	host  host.Host
	topic *pubsub.Topic
	notes *pubsub.Subscription
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func validate(_ context.Context, _ peer.ID, m *pubsub.Message) bool {
	n := new(note)
	m.ValidatorData = n
	return json.Unmarshal(m.Data, n) == nil
}

func start(b *testing.B) *node {
	n := &node{host: must(libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0")))}
	b.Cleanup(func() { n.host.Close() })
	router := must(pubsub.NewGossipSub(b.Context(), n.host, pubsub.WithFloodPublish(true), pubsub.WithDefaultValidator(validate)))
	n.topic = must(router.Join("notes"))
	n.notes = must(n.topic.Subscribe())
	return n
}

// relay publishes messages with up to window of them under way.
func relay(b *testing.B, window int) {
	sender, receiver := start(b), start(b)
	must(0, sender.host.Connect(b.Context(), *host.InfoFromHost(receiver.host)))
	// A peer event comes before the outbound queue exists, so the first message could be lost.
	for len(sender.topic.ListPeers()) == 0 {
		time.Sleep(time.Millisecond)
	}
	body := make([]byte, (size-len(`{"Body":""}`))*3/4)
	receive := func(i int) {
		must(sender.notes.Next(b.Context()))
		if m := must(receiver.notes.Next(b.Context())); extra == "copy" && i%5 == 4 {
			kept = bytes.Clone(m.Data)
		} else if extra == "alloc" {
			kept = make([]byte, 16)
		}
	}
	b.ResetTimer()
	began := cpuTime()
	for i := range b.N {
		rand.Read(body[:16])
		must(0, sender.topic.Publish(b.Context(), must(json.Marshal(note{body}))))
		if i+1 >= window {
			receive(i)
		}
	}
	for i := range min(window-1, b.N) {
		receive(i)
	}
	b.ReportMetric(float64(cpuTime()-began)/float64(b.N), "cpu-ns/op")
}

func cpuTime() int64 {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

func BenchmarkOneByOne(b *testing.B)  { relay(b, 1) }
func BenchmarkPipelined(b *testing.B) { relay(b, 16) }
