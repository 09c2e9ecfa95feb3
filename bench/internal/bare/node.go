package bare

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
	"github.com/msgpath/msgpath/internal/process/watchdog"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// Options configure a Node.
type Options struct {
	Topic        string
	Host         func() []libp2p.Option             // returns the options of the libp2p host
	Gossip       func(counters.Set) []pubsub.Option // returns the gossipsub options, given the node's counters
	Validator    any                                // passed to RegisterTopicValidator, unless it is nil
	Subscription int                                // the subscription's buffer size; 0: relay.DefaultSubscription

	// Extra, unless it is nil, is called for each delivered message, before the handle function of Start or Subscribe.
	// It gets the node's name and counters, and the message's data.
	Extra func(node string, counts counters.Set, wire []byte)
	// Scores turns on gossipsub's peer scoring. Node.Losses then also reports a peer with a negative score.
	Scores bool
}

// Node is a libp2p host that runs gossipsub on one topic.
type Node struct {
	Counts counters.Set
	Router *pubsub.PubSub
	Topic  *pubsub.Topic // nil until Subscribe

	name, role  string
	options     Options
	host        host.Host
	tracer      *gossipTracer
	ctx         context.Context // canceled by Stop
	cancel      context.CancelFunc
	receiving   sync.WaitGroup // waits for the goroutine that reads the subscription
	stopOnce    sync.Once
	stopErr     error
	delivered   atomic.Int64
	lastPenalty atomic.Pointer[string] // describes the last negative peer score seen; nil if there was none
}

// Start starts a node, subscribes it to o.Topic, and calls handle for each message until the node is stopped.
func Start(ctx context.Context, name, role string, o Options, handle func(context.Context, *pubsub.Message)) (*Node, error) {
	n, err := New(ctx, name, role, o)
	if err != nil {
		return nil, err
	}
	if err := n.Subscribe(handle); err != nil {
		return nil, errors.Join(fmt.Errorf("bench: start bare gossipsub: %w", err), n.Stop())
	}
	return n, nil
}

// New starts a node that has joined no topic. name and role identify the node in the result of Account.
func New(ctx context.Context, name, role string, o Options) (n *Node, err error) {
	n = &Node{name: name, role: role, options: o, Counts: counters.New(), tracer: &gossipTracer{topic: o.Topic, firstGraft: make(chan struct{})}}
	if counters.Enabled {
		counters.Name(n.Counts, name)
	}
	if n.host, err = libp2p.New(o.Host()...); err != nil {
		return nil, fmt.Errorf("bench: start bare host: %w", err)
	}
	n.ctx, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	options := append(o.Gossip(n.Counts), pubsub.WithRawTracer(n.tracer))
	if o.Scores {
		options = append(options, n.scoreOptions()...)
	}
	if n.Router, err = pubsub.NewGossipSub(n.ctx, n.host, options...); err != nil {
		return nil, errors.Join(fmt.Errorf("bench: start bare gossipsub: %w", err), n.Stop())
	}
	return n, nil
}

// AddrInfo returns the peer id and the addresses that the node listens on.
func (n *Node) AddrInfo() peer.AddrInfo { return *host.InfoFromHost(n.host) }

// Connect dials a peer once.
func (n *Node) Connect(ctx context.Context, to peer.AddrInfo) error {
	if err := n.host.Connect(ctx, to); err != nil {
		return fmt.Errorf("bench: connect bare gossipsub: %w", err)
	}
	return nil
}

// Subscribe joins the topic and calls handle for each message.
func (n *Node) Subscribe(handle func(context.Context, *pubsub.Message)) (err error) {
	o := n.options
	if o.Validator != nil {
		if err := n.Router.RegisterTopicValidator(o.Topic, o.Validator); err != nil {
			return err
		}
	}
	if n.Topic, err = n.Router.Join(o.Topic); err != nil {
		return err
	}
	sub, err := n.Topic.Subscribe(pubsub.WithBufferSize(cmp.Or(o.Subscription, relay.DefaultSubscription)))
	if err != nil {
		return err
	}
	n.receiving.Go(func() {
		for {
			m, err := sub.Next(n.ctx)
			if err != nil {
				return
			}
			n.delivered.Add(1)
			if o.Extra != nil {
				o.Extra(n.name, n.Counts, m.Data)
			}
			handle(n.ctx, m)
		}
	})
	return nil
}

// Account returns how many messages the node has delivered, rejected, dropped, and received as duplicates.
func (n *Node) Account() verdict.Node {
	return verdict.Node{
		Name: n.name, Role: n.role, Delivered: int(n.delivered.Load()), Rejected: int(n.tracer.rejected.Load()),
		Duplicates: int(n.tracer.duplicates.Load()), Dropped: int(n.tracer.dropped.Load()),
	}
}

// Grafted returns a channel that is closed when the topic's mesh has its first peer.
func (n *Node) Grafted() <-chan struct{} { return n.tracer.firstGraft }

// Traffic returns how many times a peer has joined the topic's mesh, and how many messages the node has sent, received,
// and recognised as duplicates. A message that is sent to three peers counts three times.
func (n *Node) Traffic() (grafted, sent, received, duplicates int) {
	t := n.tracer
	return int(t.grafted.Load()), int(t.sent.Load()), int(t.received.Load()), int(t.duplicates.Load())
}

// Losses reports how many messages the node has rejected or dropped. If there are none, it reports the last peer that
// was seen with a negative score. It returns nil if there is nothing to report.
func (n *Node) Losses() []string {
	if rejected, dropped := n.tracer.rejected.Load(), n.tracer.dropped.Load(); rejected+dropped > 0 {
		return []string{fmt.Sprintf("node %s: %d rejected, %d dropped", n.name, rejected, dropped)}
	}
	if penalty := n.lastPenalty.Load(); penalty != nil {
		return []string{*penalty}
	}
	return nil
}

// Stop stops the node. It does nothing if n is nil.
func (n *Node) Stop() error {
	if n == nil {
		return nil
	}
	n.stopOnce.Do(func() {
		watchdog.Begin() // detects a deadlock while stopping
		defer watchdog.End()
		n.cancel()
		n.receiving.Wait()
		n.stopErr = n.host.Close()
	})
	return n.stopErr
}

// gossipTracer counts messages and grafts for a Node, and closes firstGraft when the topic's mesh gets its first peer.
type gossipTracer struct {
	topic                         string
	firstGraftOnce                sync.Once
	firstGraft                    chan struct{}
	dropped, rejected, duplicates atomic.Int64
	grafted, sent, received       atomic.Int64
}

var _ pubsub.RawTracer = (*gossipTracer)(nil)

func (t *gossipTracer) Graft(_ peer.ID, topic string) {
	if topic == t.topic {
		t.grafted.Add(1)
		t.firstGraftOnce.Do(func() { close(t.firstGraft) })
	}
}

func (t *gossipTracer) RecvRPC(rpc *pubsub.RPC) { t.received.Add(int64(len(rpc.GetPublish()))) }

func (t *gossipTracer) SendRPC(rpc *pubsub.RPC, _ peer.ID) { t.sent.Add(int64(len(rpc.GetPublish()))) }

func (t *gossipTracer) DropRPC(rpc *pubsub.RPC, _ peer.ID) {
	t.dropped.Add(int64(len(rpc.GetPublish())))
}

// RejectMessage counts a message as dropped if the validation queue was full or validation was throttled, and
// otherwise as rejected.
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
