package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// A way hands m to n on topicA, and reports whether the result claims that a node has taken m.
type way func(n *node, m *pb.WakuMessage) (claimed bool)

var ways = map[string]way{
	"Publish": func(n *node, m *pb.WakuMessage) bool {
		_, err := n.Publish(context.Background(), topicA, m)
		return err == nil || errors.Is(err, ErrDuplicate)
	},
	"PublishBytes": func(n *node, m *pb.WakuMessage) bool {
		_, err := n.PublishBytes(context.Background(), topicA, encode(n.t, m))
		return err == nil || errors.Is(err, ErrDuplicate)
	},
	"Submit": func(n *node, m *pb.WakuMessage) bool {
		_, err := n.Submit(context.Background(), n.Wrap(topicA, encode(n.t, m)))
		isOnlyAtThisNode := errors.Is(err, ErrNoPeers) && !errors.Is(err, ErrNotJoined)
		return err == nil || errors.Is(err, ErrDuplicate) || isOnlyAtThisNode
	},
	"Receive": func(n *node, m *pb.WakuMessage) bool {
		return n.Receive(context.Background(), n.Wrap(topicA, encode(n.t, m))) == nil
	},
	"Inject": func(n *node, m *pb.WakuMessage) bool {
		wire := &pubsubpb.Message{Topic: new(topicA), Data: encode(n.t, m)}
		return n.Inject(context.Background(), &pubsub.Message{Message: wire}) == nil
	},
}

// Calls begin before, during and after a Leave or a Close, and each is repeated afterwards. Whenever one reports
// success, the node or its peer must have the message.
func TestEndingClaimsOnlyTakenMessages(t *testing.T) {
	endings := map[string]func(*node) error{
		"Leave": func(n *node) error { return n.Leave(topicA) },
		"Close": func(n *node) error { return n.Close() },
	}
	for wayName, send := range ways {
		for endingName, end := range endings {
			for _, network := range []Network{NetworkMsgpath, NetworkWaku} {
				for _, hasPeer := range []bool{false, true} {
					t.Run(fmt.Sprintf("%s/%s/%v/peer=%v", wayName, endingName, network, hasPeer), func(t *testing.T) {
						p2ptest.Simulate(t, func(t *testing.T) { sendAcrossEnding(t, network, hasPeer, send, end) })
					})
				}
			}
		}
	}
}

func sendAcrossEnding(t *testing.T, network Network, hasPeer bool, send way, end func(*node) error) {
	const messages, validationTime = 30, 5 * time.Millisecond
	slowValidator := func(context.Context, *message.Envelope) error {
		time.Sleep(validationTime)
		return nil
	}
	n := start(t, Options{Network: network, AllowNoPeers: true, Validators: []Validator{slowValidator}})
	other := start(t, Options{Network: network})
	if hasPeer {
		p2ptest.Connect(t, n.host, other.host)
		n.waitMesh(topicA, 1)
	}
	var calls sync.WaitGroup
	claimed := make([]bool, messages)
	for i := range messages {
		calls.Go(func() {
			time.Sleep(time.Duration(i) * time.Millisecond)
			claimed[i] = send(n, sample(i, 8))
		})
	}
	time.Sleep(messages / 2 * time.Millisecond)
	if err := end(n); err != nil {
		t.Error(err)
	}
	calls.Wait()
	if !slices.Contains(claimed, true) || !slices.Contains(claimed, false) {
		t.Errorf("want both successes and refusals, got %v", claimed)
	}
	for i := range messages {
		claimed[i] = send(n, sample(i, 8)) || claimed[i]
	}
	time.Sleep(time.Second) // for the copies on their way to the peer
	taken := slices.Concat(n.delivered(), other.delivered())
	for i := range messages {
		if claimed[i] && !slices.Contains(taken, n.opts.Hash.Sum(topicA, sample(i, 8))) {
			t.Errorf("message %d was reported as taken, and no node has it", i)
		}
	}
}

// Without a peer, Submit itself waits for the store. That wait must end, and must leave the message free for a retry.
func TestSubmitWithoutPeersTimesOutOnStalledStore(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		var n *node
		var storeCtx context.Context
		stall := time.After(time.Hour)
		n = start(t, Options{Store: func(ctx context.Context, env *message.Envelope) error {
			select {
			case <-stall:
			case <-ctx.Done():
				return ctx.Err()
			}
			storeCtx = ctx
			n.Stored(ctx, env, nil)
			return nil
		}})
		submit := func(want error) {
			if _, err := n.Submit(t.Context(), n.Wrap(topicA, encode(t, sample(0, 8)))); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
		submit(ErrBusy)
		time.Sleep(time.Hour)
		submit(ErrNoPeers)
		time.Sleep(time.Minute)
		if got := len(n.delivered()); got != 1 || storeCtx.Err() != nil {
			t.Errorf("%d delivered, want 1; the context that the store has kept: %v", got, storeCtx.Err())
		}
	})
}

// ErrNoPeers says that this node has the message, so Submit must not return it if the store refuses the message, as a
// stopping archive does. A retry then gets another chance.
func TestSubmitWithoutPeersReturnsRefusalOfStore(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		var n *node
		var attempts atomic.Int64
		n = start(t, Options{Store: func(ctx context.Context, env *message.Envelope) error {
			if attempts.Add(1) <= 2 {
				return errRefused
			}
			n.Stored(ctx, env, nil)
			return nil
		}})
		for i, want := range []error{errRefused, errRefused, ErrNoPeers, ErrNoPeers} {
			_, err := n.Submit(t.Context(), n.Wrap(topicA, encode(t, sample(0, 8))))
			if !errors.Is(err, want) || errors.Is(err, ErrNoPeers) != (want == ErrNoPeers) {
				t.Errorf("call %d: %v, want %v", i, err, want)
			}
		}
		if got := len(n.delivered()); got != 1 {
			t.Errorf("%d delivered, want 1", got)
		}
	})
}
