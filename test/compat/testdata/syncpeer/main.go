// Syncpeer is a node with a made-up archive. It compiles against the last release too.
//
//	syncpeer TOPIC:FROM:TO[,...] [PEER]
//
// It joins the topics and stores their messages FROM <= i < TO. With a PEER it syncs until nothing
// is left, else it prints its address and answers until its input ends. Then it prints how many
// messages it has.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	backend := archive.NewMemory()
	o := node.Options{Sync: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
	o.SyncOptions.Peers = func() []peer.ID { return nil } // only syncWith begins sessions
	o.Backend = func(context.Context) (archive.Backend, error) { return backend, nil }
	for spec := range strings.SplitSeq(os.Args[1], ",") {
		var topic string
		var from, to int64
		_, err := fmt.Sscan(strings.ReplaceAll(spec, ":", " "), &topic, &from, &to)
		check(err)
		o.Relay.Topics = append(o.Relay.Topics, topic)
		for i := from; i < to; i++ {
			// Every range of numbers is spread over the same time.
			m := &pb.WakuMessage{Payload: fmt.Append(nil, i), ContentTopic: "/compat/1/sync/proto", Timestamp: proto.Int64(1.7e18 + i*7919%100_000*1e6)}
			key := message.Key{Timestamp: m.GetTimestamp(), Hash: message.Blake3.Sum(topic, m)}
			_, err := backend.Insert(ctx, []archive.Row{{Key: key, Topic: topic, Message: m}})
			check(err)
		}
	}
	n, err := node.New(o)
	check(err)
	go func() { check(n.Run(ctx)) }()
	<-n.Ready()

	if len(os.Args) > 2 {
		syncWith(ctx, n, os.Args[2], o.Relay.Topics[0])
	} else {
		fmt.Printf("%v/p2p/%v\n", n.AddrInfo().Addrs[0], n.ID())
		_, err := io.Copy(io.Discard, os.Stdin)
		check(err)
	}
	check(n.Close())
	fmt.Println(n.SyncSet().Len())
}

func syncWith(ctx context.Context, n *node.Node, address, shared string) {
	p, err := peer.AddrInfoFromString(address)
	check(err)
	check(n.Connect(ctx, *p))
	check(n.Relay().WaitMesh(ctx, shared, 1))
	for more := true; more; { // a stall ends with the peer's limit on sessions
		r, err := n.Syncer().Sync(ctx, p.ID)
		check(err)
		log.Printf("%+v", r)
		more = r.More
	}
}
