package relay

import (
	"bufio"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay/internal/trees"
)

const hopDelay = 20 * time.Millisecond

// diamond starts four nodes with RoutingTrees, on a fast route first-near-last and a slow route first-far-last. It
// publishes one message from first, so that last picks near as its parent in the tree.
func diamond(t *testing.T, o Options, nearValidators ...Validator) (first, near, far, last *node) {
	t.Helper()
	o.Routing = RoutingTrees
	first, far, last = start(t, o), start(t, o), start(t, o)
	o.Validators = nearValidators
	near = start(t, o)
	p2ptest.NetworkOf(t).SetDefault(p2ptest.Link{Delay: hopDelay})
	p2ptest.NetworkOf(t).SetLink(far.host.ID(), last.host.ID(), p2ptest.Link{Delay: 2 * hopDelay})
	for _, middle := range []*node{near, far} {
		p2ptest.Connect(t, first.host, middle.host)
		p2ptest.Connect(t, middle.host, last.host)
	}
	time.Sleep(10 * time.Second)
	first.publish(topicA, sample(0, 100))
	time.Sleep(10 * time.Second)
	return first, near, far, last
}

// deliveryTime publishes sample i, and returns how long it takes to reach the node to.
func deliveryTime(t *testing.T, from, to *node, i int) time.Duration {
	t.Helper()
	began, before := time.Now(), to.deliveries.load()
	from.publish(topicA, sample(i, 100))
	to.deliveries.wait(t, "deliveries", before+1)
	return time.Since(began)
}

// ignoreAfterFirst returns a validator that makes its node forward only the first message.
func ignoreAfterFirst() Validator {
	var first sync.Once
	return func(context.Context, *message.Envelope) error {
		err := ErrIgnore
		first.Do(func() { err = nil })
		return err
	}
}

func TestTreesSendOneCopy(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				first, near, far, last := diamond(t, Options{Path: path})
				const messages = 5
				for i := range messages {
					if took := deliveryTime(t, first, last, 1+i); took > 2*hopDelay {
						t.Errorf("message %d took %v", i, took)
					}
				}
				time.Sleep(10 * time.Second)
				var copies uint64
				for _, n := range []*node{first, near, far, last} {
					copies += n.stats(topicA).Received
				}
				if want := uint64(5 + 3*messages); copies != want {
					t.Errorf("%d copies, want %d", copies, want)
				}
			})
		})
	}
}

// When a node's parent in the tree stops forwarding, one message is late. The next uses the repaired tree.
func TestTreesRepair(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		first, _, _, last := diamond(t, Options{Path: PathZerocopy}, ignoreAfterFirst())
		if took := deliveryTime(t, first, last, 1); took <= 7*hopDelay || took > 7*hopDelay+trees.MaxRepairDelay {
			t.Errorf("the repair took %v", took)
		}
		if took := deliveryTime(t, first, last, 2); took > 3*hopDelay {
			t.Errorf("the next message took %v", took)
		}
	})
}

// A stopping node still answers the request for a message that it has just withheld (announced instead of sent).
func TestTreesAnswerIWantWhileStopping(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		first, _, far, last := diamond(t, Options{}, ignoreAfterFirst())
		deliveryTime(t, first, far, 1)
		far.closeAndCheck()
		last.deliveries.wait(t, "deliveries", 2)
	})
}

// startWithholding returns a node that has just got a message from parent and withheld it from other, which will only
// get an IHAVE. request is the IWANT for that message.
func startWithholding(t *testing.T) (n *node, parent, other *listener, request *pubsubpb.ControlMessage) {
	t.Helper()
	n = start(t, Options{Routing: RoutingTrees})
	parent, other = treePeer(t, n), treePeer(t, n)
	data := samples(t, 0, 2, 100)
	parent.sendLabelled(data[0], firstLabel)
	other.expectRPCs("message label 1")
	other.control(&pubsubpb.ControlMessage{Idontwant: []*pubsubpb.ControlIDontWant{{MessageIDs: []string{GossipID(topicA, data[0])}}}})
	other.expectRPCs("")
	parent.sendLabelled(data[1], firstLabel)
	n.deliveries.wait(t, "deliveries", 2)
	return n, parent, other, &pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: []string{GossipID(topicA, data[1])}}}}
}

// A peer can request a withheld message for as long as a queued one would wait for it: Options.maxQueueWait.
func TestTreesPausedPeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, _, other, request := startWithholding(t)
		other.expectRPCs("have")
		time.Sleep(n.opts.maxQueueWait() - 2*hopDelay)
		other.control(request)
		other.expectRPCs("message label 1")
	})
}

// An IHAVE or IWANT can be lost with its stream. So a withheld message is announced again if the peer replaces its
// stream within Options.maxQueueWait.
func TestTreesReplacedStream(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, _, other, request := startWithholding(t)
		other.expectRPCs("have")
		time.Sleep(n.opts.maxQueueWait() - trees.MaxRepairDelay - hopDelay)
		other.rawPeer = dialFrom(t, other.host, n, protocolTrees)
		other.subscribe(topicA)
		other.expectRPCs("have")
		other.control(request)
		other.expectRPCs("message label 1")
	})
}

// A node ignores the IHAVEs of a banned peer whose connection is not closed yet.
func TestTreesBannedPeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Routing: RoutingTrees})
		banned, honest := treePeer(t, n), treePeer(t, n)
		account := n.guard.account(banned.host.ID())
		account.mu.Lock()
		account.bannedUntil = time.Now().Add(banDuration)
		account.mu.Unlock()
		for l, want := range map[*listener]string{banned: "", honest: "want, want"} {
			l.control(&pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: new(topicA), MessageIDs: []string{"id"}}}})
			l.expectRPCs(want)
		}
	})
}

// A stopping node waits for a late IWANT, and meanwhile forwards the messages that it receives.
func TestTreesWaitForLateIWantAtStop(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, parent, other, request := startWithholding(t)
		go n.Close()
		time.Sleep(trees.MaxRepairDelay / 2)
		parent.sendLabelled(samples(t, 2, 3, 100)[0], firstLabel)
		other.expectRPCs("have, message label 1")
		other.control(request)
		other.expectRPCs("message label 1")
		if got := n.deliveries.load(); got != 3 {
			t.Errorf("%d messages were delivered, want 3", got)
		}
	})
}

// Sending a message to a peer also flushes the pending IHAVEs for that peer.
func TestTreesPiggybackIHaves(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		_, parent, other, _ := startWithholding(t)
		data := samples(t, 2, 4, 100)
		time.Sleep(trees.MaxRepairDelay / 10) // an idle node sends its first IHAVE early, and delays the next
		parent.sendLabelled(data[0], firstLabel)
		time.Sleep(trees.MaxRepairDelay / 4)
		before := len(other.rpcs)
		parent.sendLabelled(data[1], firstLabel+1)
		time.Sleep(hopDelay)
		if before != 1 || len(other.rpcs) != 3 {
			t.Errorf("%d RPCs before the copy and %d with it, want 1 and 3", before, len(other.rpcs))
		}
	})
}

// takeControl removes only IHAVEs and IDONTWANTs from a control message, and leaves the rest to gossipsub. Each id that
// it removes from an IHAVE of a joined topic is then requested.
func FuzzTreesControl(f *testing.F) {
	ids := []string{"", "a", "a", strings.Repeat("long", 20)}
	seed, err := proto.Marshal(&pubsubpb.ControlMessage{
		Ihave:     []*pubsubpb.ControlIHave{{TopicID: new(topicA), MessageIDs: ids}, {TopicID: new(topicB), MessageIDs: []string{"b"}}, {}},
		Iwant:     []*pubsubpb.ControlIWant{{MessageIDs: ids}},
		Idontwant: []*pubsubpb.ControlIDontWant{{MessageIDs: ids}},
		Graft:     []*pubsubpb.ControlGraft{{TopicID: new(topicA)}},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add(seed[:len(seed)-1])
	f.Add([]byte{})
	announced := func(c *pubsubpb.ControlMessage) map[string]bool {
		ids := make(map[string]bool)
		for _, have := range c.GetIhave() {
			for _, id := range have.GetMessageIDs() {
				ids[id] = ids[id] || have.GetTopicID() == topicA
			}
		}
		maps.DeleteFunc(ids, func(_ string, joined bool) bool { return !joined })
		return ids
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		field, router := protowire.AppendBytes(protowire.AppendTag(nil, 3, protowire.BytesType), data), trees.New(longestQueueWait)
		rest := editControl(slices.Clone(field), func(c *pubsubpb.ControlMessage) {
			takeControl(router, 0, "peer", c, func(topic string) bool { return topic == topicA })
		})
		sent, passedOn := new(pubsubpb.ControlMessage), &pubsubpb.RPC{Control: new(pubsubpb.ControlMessage)}
		if proto.Unmarshal(data, sent) != nil || len(field) > pubsub.DefaultMaxControlMessageSize {
			if !slices.Equal(rest, field) {
				t.Errorf("gossipsub gets %x of the malformed %x", rest, field)
			}
			return
		}
		if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(rest, passedOn); err != nil {
			t.Fatal(err)
		}
		left := passedOn.Control
		handled := announced(left)
		maps.Copy(handled, requestedIDs(router.Tick(trees.MaxRepairDelay)))
		if want := announced(sent); !maps.Equal(handled, want) {
			t.Errorf("asked for or left to gossipsub: %v, want %v", handled, want)
		}
		if left.Ihave, sent.Ihave, sent.Idontwant = nil, nil, nil; !proto.Equal(left, sent) {
			t.Errorf("gossipsub gets %v of %v", left, sent)
		}
	})
}

func requestedIDs(all []trees.Control) map[string]bool {
	ids := make(map[string]bool)
	for _, want := range controlMessage(all...).GetIwant() {
		for _, id := range want.GetMessageIDs() {
			ids[id] = true
		}
	}
	return ids
}

// A label identifies a publisher's tree. This one is readable text, so that expectRPCs shows "message label 1".
var firstLabel = binary.BigEndian.Uint64([]byte(" label 1"))

// treePeer returns a listener in the node's mesh that speaks protocolTrees.
func treePeer(t *testing.T, n *node) *listener {
	t.Helper()
	h, l := p2ptest.Host(t), &listener{rpcs: make(chan *pubsubpb.RPC, 1000)}
	h.SetStreamHandler(protocolTrees, func(s network.Stream) {
		defer s.Close()
		for in := bufio.NewReader(s); ; {
			rpc := new(pubsubpb.RPC)
			if protodelim.UnmarshalFrom(in, rpc) != nil {
				return
			}
			l.rpcs <- rpc
		}
	})
	l.rawPeer = dialFrom(t, h, n, protocolTrees)
	return l.joinMesh(n)
}

func (l *listener) joinMesh(n *node) *listener {
	l.subscribe(topicA)
	p2ptest.Poll(l.t, "the mesh", func() bool { return slices.Contains(n.MeshPeers(topicA), l.host.ID()) })
	return l
}

func (l *listener) sendLabelled(data []byte, label uint64) {
	l.write(&pubsubpb.RPC{Publish: []*pubsubpb.Message{{Topic: new(topicA), Data: data, Seqno: binary.BigEndian.AppendUint64(nil, label)}}})
}

func (l *listener) control(c *pubsubpb.ControlMessage) { l.write(&pubsubpb.RPC{Control: c}) }

// expectRPCs waits for trees.MaxRepairDelay, and compares the RPCs that l has not read yet with want. In want,
// "message" is followed by the message's label, if any. "have" is an IHAVE, "want" an IWANT, and "close" an IDONTWANT.
func (l *listener) expectRPCs(want string) {
	l.t.Helper()
	time.Sleep(trees.MaxRepairDelay)
	var got []string
	for len(l.rpcs) > 0 {
		rpc := <-l.rpcs
		for _, m := range rpc.GetPublish() {
			got = append(got, "message"+string(m.GetSeqno()))
		}
		c := rpc.GetControl()
		got = slices.Concat(got, slices.Repeat([]string{"have"}, len(c.GetIhave())),
			slices.Repeat([]string{"want"}, len(c.GetIwant())), slices.Repeat([]string{"close"}, len(c.GetIdontwant())))
	}
	if got := strings.Join(got, ", "); got != want {
		l.t.Errorf("the node has sent %q, want %q", got, want)
	}
}

// A node's RPCs match the wire format in the documentation of package trees.
func TestTreesOnTheWire(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Path: PathZerocopy, Routing: RoutingTrees})
		parent, other, plain := treePeer(t, n), treePeer(t, n), listen(t, n).joinMesh(n)
		label := firstLabel
		data := samples(t, 0, 4, 100_000)
		id := func(i int) []string { return []string{GossipID(topicA, data[i])} }

		invalid := []byte{0xff}
		parent.sendLabelled(invalid, label)
		parent.expectRPCs("")
		other.sendLabelled(invalid, label)
		other.expectRPCs("")

		parent.sendLabelled(data[0], label)
		other.expectRPCs("message label 1")
		plain.expectRPCs("message")
		other.sendLabelled(data[0], label)
		other.expectRPCs("close")

		for _, l := range []*listener{other, plain} {
			l.control(&pubsubpb.ControlMessage{Idontwant: []*pubsubpb.ControlIDontWant{{MessageIDs: id(0)}}})
			l.expectRPCs("")
		}
		parent.sendLabelled(data[1], label)
		other.expectRPCs("have")
		plain.expectRPCs("message")
		for l, want := range map[*listener]string{other: "message label 1", plain: "message"} {
			l.control(&pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: id(1)}}})
			l.expectRPCs(want)
		}

		plain.sendLabelled(data[2], label)
		other.expectRPCs("message")
		parent.expectRPCs("message")

		// Both peers announce a message, and the first does not answer the request for it.
		for _, l := range []*listener{parent, other} {
			l.control(&pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: new(topicA), MessageIDs: id(3)}}})
			time.Sleep(trees.MaxRepairDelay / 5)
		}
		if len(parent.rpcs) != 1 || len(other.rpcs) != 0 {
			t.Errorf("%d requests to the first announcer and %d to the second", len(parent.rpcs), len(other.rpcs))
		}
		other.expectRPCs("want")
	})
}

// A plain gossipsub peer gets every message from nodes with RoutingTrees. It does not penalise them, although its
// scoring requires each mesh peer to deliver nearly every message.
func TestTreesAmongScoringPeers(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 40
		first, near, far, last := diamond(t, Options{Path: PathZerocopy})
		var mu sync.Mutex
		var scores map[peer.ID]*pubsub.PeerScoreSnapshot
		h := p2ptest.Host(t)
		router, err := pubsub.NewGossipSub(t.Context(), h, append(GossipOptions(counters.Set{}, Options{}),
			pubsub.WithPeerScore(&pubsub.PeerScoreParams{
				Topics: map[string]*pubsub.TopicScoreParams{topicA: {
					TopicWeight: 1, TimeInMeshQuantum: time.Second, InvalidMessageDeliveriesWeight: -1, InvalidMessageDeliveriesDecay: 0.999,
					MeshMessageDeliveriesWeight: -1, MeshMessageDeliveriesDecay: 0.999, MeshMessageDeliveriesCap: messages,
					MeshMessageDeliveriesThreshold: 0.9 * messages, MeshMessageDeliveriesWindow: time.Second, MeshMessageDeliveriesActivation: 10 * time.Second,
				}},
				AppSpecificScore:       func(peer.ID) float64 { return 0 },
				BehaviourPenaltyWeight: -1, BehaviourPenaltyDecay: 0.999, DecayInterval: time.Second, DecayToZero: 0.01,
			}, new(pubsub.PeerScoreThresholds)),
			pubsub.WithPeerScoreInspect(func(all map[peer.ID]*pubsub.PeerScoreSnapshot) {
				mu.Lock()
				defer mu.Unlock()
				scores = all
			}, time.Second))...)
		if err != nil {
			t.Fatal(err)
		}
		joined, err := router.Join(topicA)
		if err != nil {
			t.Fatal(err)
		}
		sub, err := joined.Subscribe(pubsub.WithBufferSize(messages))
		if err != nil {
			t.Fatal(err)
		}
		// With this delay, far and last have each message before h forwards it to them, so both send it to h.
		p2ptest.NetworkOf(t).SetLink(h.ID(), last.host.ID(), p2ptest.Link{Delay: 4 * hopDelay})
		p2ptest.Connect(t, h, far.host)
		p2ptest.Connect(t, h, last.host)
		time.Sleep(3 * time.Second)
		first.burst(1, 1+messages, 100)
		for range messages {
			if _, err := sub.Next(p2ptest.Deadline(t)); err != nil {
				t.Fatal(err)
			}
		}
		expectNoLoss(t, 1+messages, near, far, last)
		time.Sleep(20 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		for _, n := range []*node{far, last} {
			if s := scores[n.host.ID()]; s == nil || s.Score != 0 || s.Topics[topicA].TimeInMesh < 15*time.Second {
				t.Errorf("score %+v", s)
			}
		}
	})
}

// A burst that is longer than the queues inside a node survives the failure of the parent.
func TestTreesBurst(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 3000
		first, _, far, last := diamond(t, Options{Path: PathZerocopy}, ignoreAfterFirst())
		first.burst(1, 1+messages, 100)
		expectNoLoss(t, 1+messages, far, last)
	})
}

func TestRouting(t *testing.T) {
	for _, r := range []Routing{RoutingGossipsub, RoutingTrees} {
		if got, err := ParseRouting(r.String()); got != r || err != nil {
			t.Errorf("%v is parsed as %v, %v", r, got, err)
		}
	}
	_, unknown := ParseRouting("tree")
	for want, err := range map[string]error{
		"want gossipsub or trees": unknown,
		"2 is unknown":            Options{Routing: 2}.Validate(),
		"link the messages":       Options{Routing: RoutingTrees, Network: NetworkWaku}.Validate(),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
