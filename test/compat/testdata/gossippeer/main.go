// Gossippeer is a node that publishes a burst and counts what it gets. It compiles against the last release too.
//
//	gossippeer NAME[,HUB]
//
// It prints its address. With the address of a HUB it dials that, waits for a message of another node that
// proves the way, and publishes. When its input ends, it waits for all messages of two such nodes and prints
// how many it has.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

const (
	topic = "compat"
	burst = 2000
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	name, hub, leaf := strings.Cut(os.Args[1], ",")
	var got atomic.Int64
	heard, all := make(chan struct{}), make(chan struct{})
	hear := sync.OnceFunc(func() { close(heard) })
	count := func(_ context.Context, env *message.Envelope) error {
		m, err := env.Message(counters.Site{})
		if env.Arrival().From != "" {
			hear()
		}
		if m.GetContentTopic() == "burst" && got.Add(1) == 2*burst {
			close(all)
		}
		return err
	}
	n, err := node.New(node.Options{
		Listen: []string{"/ip4/127.0.0.1/tcp/0"},
		Relay:  relay.Options{Path: relay.PathZerocopy, Topics: []string{topic}, Stages: []relay.Stage{count}, Subscription: 4 * burst},
	})
	check(err)
	go func() { check(n.Run(ctx)) }()
	<-n.Ready()
	fmt.Printf("%v/p2p/%v\n", n.AddrInfo().Addrs[0], n.ID())

	if leaf {
		p, err := peer.AddrInfoFromString(hub)
		check(err)
		check(n.Connect(ctx, *p))
		check(n.Relay().WaitMesh(ctx, topic, 1))
		publish := func(kind string, i, size int) {
			_, err := n.Relay().Publish(ctx, topic, &pb.WakuMessage{ContentTopic: kind, Payload: fmt.Appendf(make([]byte, size), "%s %d", name, i)})
			check(err)
		}
		for i, proved := 0, false; !proved; i++ {
			publish("hello", i, 0)
			select {
			case <-heard:
				proved = true
			case <-time.After(100 * time.Millisecond):
			}
		}
		for i := range burst {
			size := 100
			if i%50 == 0 {
				size = 100_000
			}
			publish("burst", i, size)
		}
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
	select {
	case <-all:
	case <-ctx.Done():
	}
	check(n.Close())
	fmt.Println(got.Load())
}
