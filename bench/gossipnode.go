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
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// gossipOptions say how a gossipNode is made.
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
	router     *pubsub.PubSub
	topic      *pubsub.Topic // nil until subscribe
	tracer     *gossipTracer
	life       context.Context
	cancel     context.CancelFunc
	receiving  sync.WaitGroup
	stopped    sync.Once
	err        error
	delivered  atomic.Int64
}

// startGossip joins the topic and calls handle for each message until the node is stopped.
func startGossip(ctx context.Context, name, role string, o gossipOptions, handle func(context.Context, *pubsub.Message)) (*gossipNode, error) {
	n, err := newGossipNode(ctx, name, role, o)
	if err != nil {
		return nil, err
	}
	if err := n.subscribe(handle); err != nil {
		return nil, errors.Join(fmt.Errorf("bench: start bare gossipsub: %w", err), n.stop())
	}
	return n, nil
}

// newGossipNode starts a node that has joined no topic.
func newGossipNode(ctx context.Context, name, role string, o gossipOptions) (n *gossipNode, err error) {
	n = &gossipNode{name: name, role: role, options: o, counts: counters.New(), tracer: &gossipTracer{graft: make(chan struct{})}}
	if counters.Enabled {
		counters.Name(n.counts, name)
	}
	if n.host, err = libp2p.New(o.host()...); err != nil {
		return nil, fmt.Errorf("bench: start bare host: %w", err)
	}
	n.life, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if n.router, err = pubsub.NewGossipSub(n.life, n.host, append(o.gossip(n.counts), pubsub.WithRawTracer(n.tracer))...); err != nil {
		return nil, errors.Join(fmt.Errorf("bench: start bare gossipsub: %w", err), n.stop())
	}
	return n, nil
}

func (n *gossipNode) AddrInfo() peer.AddrInfo { return *host.InfoFromHost(n.host) }

func (n *gossipNode) Connect(ctx context.Context, to peer.AddrInfo) error {
	if err := n.host.Connect(ctx, to); err != nil {
		return fmt.Errorf("bench: connect bare gossipsub: %w", err)
	}
	return nil
}

// subscribe joins the topic and calls handle for each message.
func (n *gossipNode) subscribe(handle func(context.Context, *pubsub.Message)) (err error) {
	o := n.options
	if o.validator != nil {
		if err := n.router.RegisterTopicValidator(PubsubTopic, o.validator); err != nil {
			return err
		}
	}
	if n.topic, err = n.router.Join(PubsubTopic); err != nil {
		return err
	}
	sub, err := n.topic.Subscribe(pubsub.WithBufferSize(cmp.Or(o.subscription, relay.DefaultSubscription)))
	if err != nil {
		return err
	}
	n.receiving.Go(func() {
		for {
			m, err := sub.Next(n.life)
			if err != nil {
				return
			}
			n.delivered.Add(1)
			if o.extra != nil {
				o.extra(n.name, n.counts, m.Data)
			}
			handle(n.life, m)
		}
	})
	return nil
}

func (n *gossipNode) encodeAndPublish(ctx context.Context, m *pb.WakuMessage) error {
	if counters.Enabled {
		defer counters.Label(n.counts, siteRaw).End()
	}
	data, err := encode(m)
	if err != nil {
		return err
	}
	if counters.Enabled {
		counters.Encode(n.counts, siteRaw, len(data))
	}
	return n.topic.Publish(ctx, data)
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

func (n *gossipNode) losses() []string {
	if rejected, dropped := n.tracer.rejected.Load(), n.tracer.dropped.Load(); rejected+dropped > 0 {
		return []string{fmt.Sprintf("node %s: %d rejected, %d dropped", n.name, rejected, dropped)}
	}
	return nil
}

// stop stops the node; nil is stopped already.
func (n *gossipNode) stop() error {
	if n == nil {
		return nil
	}
	n.stopped.Do(func() {
		n.cancel()
		n.receiving.Wait()
		n.err = n.host.Close()
	})
	return n.err
}

// gossipTracer notes when the mesh is there, and what became of the copies of messages.
type gossipTracer struct {
	once                          sync.Once
	graft                         chan struct{}
	dropped, rejected, duplicates atomic.Int64
	grafted, sent, received       atomic.Int64
}

var _ pubsub.RawTracer = (*gossipTracer)(nil)

func (t *gossipTracer) Graft(_ peer.ID, topic string) {
	if topic == PubsubTopic {
		t.grafted.Add(1)
		t.once.Do(func() { close(t.graft) })
	}
}

func (t *gossipTracer) RecvRPC(rpc *pubsub.RPC) { t.received.Add(int64(len(rpc.GetPublish()))) }

func (t *gossipTracer) SendRPC(rpc *pubsub.RPC, _ peer.ID) { t.sent.Add(int64(len(rpc.GetPublish()))) }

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
func (*gossipTracer) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
