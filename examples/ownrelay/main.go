// Command ownrelay shows how to run msgpath's macro benchmark on your own relay. The relay here is plain gossipsub on
// two nodes. The command prints each node's counts in the sites.csv format. Copy this file into your module, and
// replace the relay with yours:
//
//	go run -tags msgpathcounters . > before.csv
//	go run -tags msgpathcounters . > after.csv # after an edit
//	msgpath diff before.csv after.csv
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/verdict"
)

func main() {
	if err := measure(context.Background(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func measure(ctx context.Context, out io.Writer) error {
	if !counters.Enabled {
		return errors.New("nothing would be counted: build with -tags msgpathcounters")
	}
	o := bench.DefaultOptions()
	o.Messages, o.WarmupMacro, o.Runs = 100, 10, 1 // omit this line for the standard workload
	o.Window = 8                                   // with a larger window, gossipsub's default queues can drop messages
	o.Arms = []bench.Arm{{
		Series: verdict.Series{Scenario: bench.Macro, Path: "mine"},
		Target: func(bench.NodeOptions) bench.Target { return new(pair) },
	}}
	record, err := bench.Run(ctx, o)
	if err != nil {
		return err
	}
	for _, run := range record.Runs {
		if run.Unusable != "" {
			return fmt.Errorf("run %d is invalid: %s", run.Number, run.Unusable)
		}
	}
	// To get a file for "msgpath report", call verdict.WriteJSON instead, which also writes times and source lines.
	// That file lists the settings "hash blake3" and "archive sqlite::memory:" for any relay, but they apply only to
	// msgpath's own relay.
	return verdict.WriteSites(out, record)
}

// Give your call sites a prefix of their own, here "ownrelay". Importing bench already declares msgpath's call sites,
// such as relay.publish.
var (
	sitePublish = counters.NewSite("ownrelay.publish")
	siteHandle  = counters.NewSite("ownrelay.handle")
)

// A node is the relay that is measured. Replace it with yours.
type node struct {
	counts       counters.Set
	host         host.Host
	topic        *pubsub.Topic
	subscription *pubsub.Subscription
}

// join starts gossipsub, which runs until ctx ends.
func (n *node) join(ctx context.Context, options ...pubsub.Option) error {
	gossip, err := pubsub.NewGossipSub(ctx, n.host, options...)
	if err != nil {
		return err
	}
	if n.topic, err = gossip.Join("notes"); err != nil {
		return err
	}
	n.subscription, err = n.topic.Subscribe()
	return err
}

func (n *node) publish(ctx context.Context, m *pb.WakuMessage) error {
	wire, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	if counters.Enabled {
		counters.Encode(n.counts, sitePublish, len(wire))
	}
	return n.topic.Publish(ctx, wire)
}

// handle decodes a received message, and returns it with the hash of its payload.
func (n *node) handle(wire []byte) (*pb.WakuMessage, [32]byte, error) {
	m := new(pb.WakuMessage)
	if err := proto.Unmarshal(wire, m); err != nil {
		return nil, [32]byte{}, err
	}
	hash := sha256.Sum256(m.Payload)
	if counters.Enabled {
		counters.Decode(n.counts, siteHandle, len(wire))
		counters.Copy(n.counts, siteHandle, len(m.Payload)) // Unmarshal has copied the payload
		counters.Hash(n.counts, siteHandle, len(m.Payload))
	}
	return m, hash, nil
}

// A pair is the bench.Target: two nodes, A and B. A publishes, and both handle each message.
type pair struct {
	messages  []*pb.WakuMessage
	numbers   *bench.Numbers
	delivered chan bench.Delivery
	stop      context.CancelFunc
	receiving sync.WaitGroup

	mu      sync.Mutex // guards losses, and the totals and hashes of the members
	members []*member
	losses  []string
}

// A member is one node of a pair, with a record of the messages that it has handled.
type member struct {
	node
	totals  verdict.Node     // name and role of the node, and how many messages it has delivered and rejected
	hashes  map[int][32]byte // payload hash of each handled message, by message number
	grafted atomic.Bool      // set once the node's gossipsub mesh has a peer
}

// Trace implements pubsub.EventTracer.
func (m *member) Trace(event *pubsubpb.TraceEvent) {
	if event.GetType() == pubsubpb.TraceEvent_GRAFT {
		m.grafted.Store(true)
	}
}

func (p *pair) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	p.messages = messages
	p.numbers = bench.NewNumbers(messages)
	p.delivered = make(chan bench.Delivery, len(messages))

	// ctx ends when Start returns, so the nodes get a context that Close ends.
	runCtx, stop := context.WithCancel(context.Background())
	p.stop = stop
	for _, nameAndRole := range []verdict.Node{
		{Name: "A", Role: verdict.RolePublisher},
		{Name: "B", Role: verdict.RoleReceiver},
	} {
		h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
		if err != nil {
			return err
		}
		m := &member{node: node{counts: counters.New(), host: h}, totals: nameAndRole, hashes: make(map[int][32]byte)}
		p.members = append(p.members, m)
		if err := m.join(runCtx, pubsub.WithEventTracer(m)); err != nil {
			return err
		}
	}
	if err := p.connect(ctx); err != nil {
		return fmt.Errorf("connect the nodes: %w", err)
	}
	for _, m := range p.members {
		p.receiving.Go(func() { p.receive(runCtx, m) })
	}
	return nil
}

// connect connects A to B, and waits until A has B in its mesh and an outbound queue for B. A message that is published
// earlier can be lost, even with pubsub.WithReadiness.
func (p *pair) connect(ctx context.Context) error {
	a, b := p.members[0], p.members[1]
	if err := a.host.Connect(ctx, *host.InfoFromHost(b.host)); err != nil {
		return err
	}
	for !a.grafted.Load() || len(a.topic.ListPeers()) == 0 {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// receive handles the messages of a member until ctx ends.
func (p *pair) receive(ctx context.Context, m *member) {
	for {
		received, err := m.subscription.Next(ctx)
		if err != nil {
			return
		}
		message, hash, err := m.handle(received.Data)
		if err == nil {
			err = p.markHandled(m, message, hash)
		}
		if err != nil {
			p.mu.Lock()
			m.totals.Rejected++
			p.losses = append(p.losses, fmt.Sprintf("node %s: %v", m.totals.Name, err))
			p.mu.Unlock()
		}
	}
}

// markHandled records that m has handled a message. It reports the delivery to bench only once both members have
// handled the message. As a result, bench.Options.Window also limits how many messages wait in A's own subscription,
// and the Nodes method has nothing to wait for.
func (p *pair) markHandled(m *member, message *pb.WakuMessage, hash [32]byte) error {
	number, ok := p.numbers.Of(message) // Of also reads the timestamp, so your relay must preserve it
	if !ok {
		return errors.New("a message arrived that was not published")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, seen := m.hashes[number]; seen {
		return fmt.Errorf("message %d arrived twice", number)
	}
	m.hashes[number] = hash
	m.totals.Delivered++
	for _, other := range p.members {
		if _, handled := other.hashes[number]; !handled {
			return nil
		}
	}
	p.delivered <- bench.Delivery{Index: number, At: time.Now()}
	return nil
}

func (p *pair) Publish(ctx context.Context, i int) error {
	return p.members[0].publish(ctx, p.messages[i])
}

func (p *pair) Delivered() <-chan bench.Delivery { return p.delivered }

// Flush has nothing to do, because the nodes have no archive.
func (p *pair) Flush(context.Context) error { return nil }

func (p *pair) Nodes(context.Context) ([]bench.Account, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var accounts []bench.Account
	for _, m := range p.members {
		account := bench.Account{Node: m.totals}
		if counters.Enabled {
			// Keep Sites non-nil even if nothing was counted, so that bench rejects such a run. A nil Sites would tell
			// bench that the node has no counters, and bench would accept the missing counts.
			account.Sites = append([]counters.SiteCounts{}, counters.Load(m.counts)...)
			account.Lines = counters.Lines(m.counts)
		}
		accounts = append(accounts, account)
	}
	return accounts, nil
}

func (p *pair) Losses() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.losses)
}

func (p *pair) Verify(context.Context) (sharedRead int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for number, published := range p.messages {
		want := sha256.Sum256(published.Payload) //msgpath:uncounted verifies, after the run
		for _, m := range p.members {
			if m.hashes[number] != want {
				return 0, fmt.Errorf("node %s has lost or altered message %d", m.totals.Name, number)
			}
		}
	}
	return 0, nil
}

func (p *pair) Close() error {
	p.stop()
	p.receiving.Wait()
	var errs []error
	for _, m := range p.members {
		errs = append(errs, m.host.Close())
	}
	return errors.Join(errs...)
}
