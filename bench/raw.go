package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

var siteRaw = counters.NewSite("bench.raw")

// gossipPair is a publisher A and a receiver B that run go-libp2p-pubsub without a node of
// this project.
type gossipPair struct {
	settling
	publisher, receiver *gossipNode
	batch               atomic.Pointer[batch]
	delivered           chan Delivery
}

// start starts and connects both nodes. receive is called for each message at B.
func (p *gossipPair) start(ctx context.Context, messages int, o gossipOptions, receive func(context.Context, *pubsub.Message)) (err error) {
	p.settling, p.delivered = newSettling(messages), make(chan Delivery, messages)
	own := func(context.Context, *pubsub.Message) { p.handled <- struct{}{} }
	if p.publisher, err = startGossip(ctx, "A", verdict.RolePublisher, o, own); err != nil {
		return err
	}
	if p.receiver, err = startGossip(ctx, "B", verdict.RoleReceiver, o, receive); err != nil {
		return err
	}
	to := p.receiver.host
	if err := p.publisher.host.Connect(ctx, peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()}); err != nil {
		return fmt.Errorf("bench: connect bare gossipsub: %w", err)
	}
	for _, n := range []*gossipNode{p.publisher, p.receiver} {
		select {
		case <-n.tracer.graft:
		case <-ctx.Done():
			return fmt.Errorf("bench: wait for mesh of bare gossipsub: %w", ctx.Err())
		}
	}
	return nil
}

func (p *gossipPair) publish(ctx context.Context, data []byte) error {
	err := p.publisher.topic.Publish(ctx, data)
	if err == nil {
		p.published++
	}
	return err
}

// keepsMessages is true so that bare gossipsub collects the same garbage as a node does.
func (*gossipPair) keepsMessages() bool { return true }

func (p *gossipPair) Delivered() <-chan Delivery { return p.delivered }

func (p *gossipPair) Flush(context.Context) error { return nil }

// Nodes waits until both event loops are done with the last message, as nodesTarget.Nodes does.
func (p *gossipPair) Nodes(ctx context.Context) ([]Account, error) {
	if err := p.wait(ctx); err != nil {
		return nil, err
	}
	p.publisher.topic.ListPeers()
	return []Account{p.publisher.account(), p.receiver.account()}, nil
}

func (p *gossipPair) Losses() (lines []string) {
	for _, n := range []*gossipNode{p.publisher, p.receiver} {
		if rejected, dropped := n.tracer.rejected.Load(), n.tracer.dropped.Load(); rejected+dropped > 0 {
			lines = append(lines, fmt.Sprintf("node %s: %d rejected, %d dropped", n.name, rejected, dropped))
		}
	}
	return lines
}

func (p *gossipPair) Close() error { return errors.Join(p.publisher.stop(), p.receiver.stop()) }

// gossipOnly is bare gossipsub with the options and the gossip id of this project's nodes, the
// same messages encoded at publishing, and nothing else: the ceiling that the paths of
// macro are compared with.
type gossipOnly struct {
	gossipPair
	options NodeOptions
	cheapID bool
	numbers atomic.Pointer[map[string]int] // of the batch, by gossip id
	scratch []byte                         // for load, which must leave no more garbage than the other targets do
	unknown atomic.Int64
}

// NewRaw returns the target of the path "raw".
func NewRaw(o NodeOptions) Target { return &gossipOnly{options: o} }

// cheapID is a gossip id that nobody should use: 16 bytes of the message, among them its
// number in the workload. It shows what the cheapest of ids would bring.
func cheapID(data []byte) string {
	const header, size = 4, 16 // tag and length of a payload; the payload begins with the number
	return string(data[min(header, len(data)):min(header+size, len(data))])
}

func (t *gossipOnly) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return startWhole(ctx, t, messages)
}

//msgpath:uncounted for the table of ids, outside the measurement
func (t *gossipOnly) load(b *batch) (err error) {
	numbers := make(map[string]int, len(b.messages))
	for i, m := range b.messages {
		if t.scratch, err = deterministic.MarshalAppend(t.scratch[:0], m); err != nil {
			return fmt.Errorf("bench: encode message: %w", err)
		}
		if t.cheapID {
			numbers[cheapID(t.scratch)] = b.first + i
		} else {
			numbers[relay.GossipID(PubsubTopic, t.scratch)] = b.first + i
		}
	}
	t.numbers.Store(&numbers)
	t.batch.Store(b)
	return nil
}

func (t *gossipOnly) open(ctx context.Context, messages int, _ []string) error {
	base := t.options.node(nil)
	return t.start(ctx, messages, gossipOptions{
		host:         func() []libp2p.Option { return node.HostOptions(base) },
		subscription: base.Relay.Subscription, extra: t.options.Extra, counts: !t.cheapID,
		gossip: func(s counters.Set) []pubsub.Option {
			options := relay.GossipOptions(s, base.Relay)
			if t.cheapID {
				options = append(options, pubsub.WithMessageIdFn(func(m *pubsubpb.Message) string { return cheapID(m.GetData()) }))
			}
			return options
		},
	}, func(_ context.Context, m *pubsub.Message) {
		if i, ok := (*t.numbers.Load())[m.ID]; ok {
			t.delivered <- Delivery{Index: i, At: time.Now()}
		} else {
			t.unknown.Add(1)
		}
	})
}

func (t *gossipOnly) Publish(ctx context.Context, i int) error {
	if counters.Enabled {
		defer counters.Label(t.publisher.counts, siteRaw).End()
	}
	data, err := encode(t.batch.Load().message(i))
	if err != nil {
		return err
	}
	if counters.Enabled {
		counters.Encode(t.publisher.counts, siteRaw, len(data))
	}
	return t.publish(ctx, data)
}

// Verify relies on the gossip id, which covers every byte of a message.
func (t *gossipOnly) Verify(context.Context) (int, error) {
	if n := t.unknown.Load(); n > 0 {
		return 0, fmt.Errorf("%d messages arrived with the gossip id of none that was published: altered", n)
	}
	return 0, nil
}

var deterministic = proto.MarshalOptions{Deterministic: true}

func encode(m *pb.WakuMessage) ([]byte, error) {
	wire, err := deterministic.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("bench: encode message: %w", err)
	}
	return wire, nil
}

// gossipOptions say how both nodes of a gossipPair are made.
type gossipOptions struct {
	host         func() []libp2p.Option
	gossip       func(counters.Set) []pubsub.Option
	validator    any // as pubsub takes it; nil: none
	subscription int // room for messages; 0: relay.DefaultSubscription
	extra        Work
	counts       bool // whether the node counts what it does
}

// gossipNode is a host with go-libp2p-pubsub on the benchmark's topic.
type gossipNode struct {
	name, role string
	options    gossipOptions
	counts     counters.Set
	host       host.Host
	topic      *pubsub.Topic
	tracer     *gossipTracer
	cancel     context.CancelFunc
	ended      chan struct{}
	stopped    sync.Once
	err        error
	delivered  atomic.Int64
}

// startGossip joins the topic and calls handle for each message until the node is stopped.
func startGossip(ctx context.Context, name, role string, o gossipOptions, handle func(context.Context, *pubsub.Message)) (n *gossipNode, err error) {
	n = &gossipNode{name: name, role: role, options: o, counts: counters.New(), ended: make(chan struct{}), tracer: &gossipTracer{graft: make(chan struct{})}}
	if counters.Enabled {
		counters.Name(n.counts, name)
	}
	if n.host, err = libp2p.New(o.host()...); err != nil {
		return nil, fmt.Errorf("bench: start bare host: %w", err)
	}
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n.cancel = cancel
	fail := func(err error) (*gossipNode, error) {
		cancel()
		return nil, errors.Join(fmt.Errorf("bench: start bare gossipsub: %w", err), n.host.Close())
	}
	gossip, err := pubsub.NewGossipSub(run, n.host, append(o.gossip(n.counts), pubsub.WithRawTracer(n.tracer))...)
	if err != nil {
		return fail(err)
	}
	if o.validator != nil {
		if err := gossip.RegisterTopicValidator(PubsubTopic, o.validator); err != nil {
			return fail(err)
		}
	}
	if n.topic, err = gossip.Join(PubsubTopic); err != nil {
		return fail(err)
	}
	sub, err := n.topic.Subscribe(pubsub.WithBufferSize(cmp.Or(o.subscription, relay.DefaultSubscription)))
	if err != nil {
		return fail(err)
	}
	go func() {
		defer close(n.ended)
		for {
			m, err := sub.Next(run)
			if err != nil {
				return
			}
			n.delivered.Add(1)
			if o.extra != nil {
				o.extra(name, n.counts, m.Data)
			}
			handle(run, m)
		}
	}()
	return n, nil
}

func (n *gossipNode) account() Account {
	a := Account{Node: verdict.Node{
		Name: n.name, Role: n.role, Delivered: int(n.delivered.Load()), Rejected: int(n.tracer.rejected.Load()),
		Duplicates: int(n.tracer.duplicates.Load()), Dropped: int(n.tracer.dropped.Load()),
	}}
	if n.options.counts {
		return a.counted(n.counts)
	}
	return a
}

// stop stops the node; nil is stopped already.
func (n *gossipNode) stop() error {
	if n == nil {
		return nil
	}
	n.stopped.Do(func() {
		n.cancel()
		<-n.ended
		n.err = n.host.Close()
	})
	return n.err
}

// gossipTracer notes when the mesh is there, and what gossipsub dropped.
type gossipTracer struct {
	once                          sync.Once
	graft                         chan struct{}
	dropped, rejected, duplicates atomic.Int64
}

var _ pubsub.RawTracer = (*gossipTracer)(nil)

func (t *gossipTracer) Graft(peer.ID, string) { t.once.Do(func() { close(t.graft) }) }

func (t *gossipTracer) DropRPC(rpc *pubsub.RPC, _ peer.ID) {
	t.dropped.Add(int64(len(rpc.GetPublish())))
}

// RejectMessage separates a full queue, where the message is dropped, from a verdict on
// the message.
func (t *gossipTracer) RejectMessage(_ *pubsub.Message, reason string) {
	switch reason {
	case pubsub.RejectValidationQueueFull, pubsub.RejectValidationThrottled:
		t.dropped.Add(1)
	default:
		t.rejected.Add(1)
	}
}

func (t *gossipTracer) UndeliverableMessage(*pubsub.Message)               { t.dropped.Add(1) }
func (t *gossipTracer) DuplicateMessage(*pubsub.Message)                   { t.duplicates.Add(1) }
func (*gossipTracer) OnNewOutboundStream(peer.ID, protocol.ID)             {}
func (*gossipTracer) OnClosedOutboundStream(peer.ID)                       {}
func (*gossipTracer) Join(string)                                          {}
func (*gossipTracer) Leave(string)                                         {}
func (*gossipTracer) Prune(peer.ID, string)                                {}
func (*gossipTracer) ValidateMessage(*pubsub.Message)                      {}
func (*gossipTracer) DeliverMessage(*pubsub.Message)                       {}
func (*gossipTracer) ThrottlePeer(peer.ID)                                 {}
func (*gossipTracer) RecvRPC(*pubsub.RPC)                                  {}
func (*gossipTracer) SendRPC(*pubsub.RPC, peer.ID)                         {}
func (*gossipTracer) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
