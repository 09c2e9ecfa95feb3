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

const hop = 20 * time.Millisecond

// diamond returns a publisher, the two nodes through which it reaches the last one, and that. The
// first message has taught the last node to take the path through near.
func diamond(t *testing.T, o Options, nearValidators ...Validator) (first, near, far, last *node) {
	t.Helper()
	o.Routing = RoutingTrees
	first, far, last = start(t, o), start(t, o), start(t, o)
	o.Validators = nearValidators
	near = start(t, o)
	p2ptest.NetworkOf(t).SetDefault(p2ptest.Link{Delay: hop})
	p2ptest.NetworkOf(t).SetLink(far.host.ID(), last.host.ID(), p2ptest.Link{Delay: 2 * hop})
	for _, middle := range []*node{near, far} {
		p2ptest.Connect(t, first.host, middle.host)
		p2ptest.Connect(t, middle.host, last.host)
	}
	time.Sleep(10 * time.Second)
	first.publish(topicA, sample(0, 100))
	time.Sleep(10 * time.Second)
	return first, near, far, last
}

// timed publishes a message, and returns how long it takes to a node.
func timed(t *testing.T, from, to *node, i int) time.Duration {
	t.Helper()
	began, before := time.Now(), to.passed.load()
	from.publish(topicA, sample(i, 100))
	to.passed.wait(t, "deliveries", before+1)
	return time.Since(began)
}

// ignoring is a validator that ignores all messages after the first, so that its node forwards nothing more.
func ignoring() Validator {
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
					if took := timed(t, first, last, 1+i); took > 2*hop {
						t.Errorf("message %d took %v", i, took)
					}
				}
				time.Sleep(10 * time.Second)
				var copies uint64
				for _, n := range []*node{first, near, far, last} {
					copies += n.on(topicA).Received
				}
				if want := uint64(5 + 3*messages); copies != want {
					t.Errorf("%d copies, want %d", copies, want)
				}
			})
		})
	}
}

// TestTreesRepair: the first message around a failed parent is late, and the next is not.
func TestTreesRepair(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		first, _, _, last := diamond(t, Options{Path: PathZerocopy}, ignoring())
		if took := timed(t, first, last, 1); took <= 7*hop || took > 7*hop+trees.MaxRepair {
			t.Errorf("the repair took %v", took)
		}
		if took := timed(t, first, last, 2); took > 3*hop {
			t.Errorf("the next message took %v", took)
		}
	})
}

// TestTreesStop: a node that stops still answers for a copy that it has just withheld.
func TestTreesStop(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		first, _, far, last := diamond(t, Options{}, ignoring())
		timed(t, first, far, 1)
		far.settle()
		last.passed.wait(t, "deliveries", 2)
	})
}

// withholding returns a node that has just withheld a message from a peer, and the request for it.
func withholding(t *testing.T) (n *node, parent, other *listener, request *pubsubpb.ControlMessage) {
	t.Helper()
	n = start(t, Options{Routing: RoutingTrees})
	parent, other = treePeer(t, n), treePeer(t, n)
	data := samples(t, 0, 2, 100)
	parent.sendLabelled(data[0], firstLabel)
	other.heard("message label 1")
	other.control(&pubsubpb.ControlMessage{Idontwant: []*pubsubpb.ControlIDontWant{{MessageIDs: []string{GossipID(topicA, data[0])}}}})
	other.heard("")
	parent.sendLabelled(data[1], firstLabel)
	n.passed.wait(t, "deliveries", 2)
	return n, parent, other, &pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: []string{GossipID(topicA, data[1])}}}}
}

// TestTreesPausedPeer: a withheld copy waits for a peer as long as a queued one.
func TestTreesPausedPeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, _, other, request := withholding(t)
		other.heard("have")
		time.Sleep(n.opts.maxWait() - 2*hop)
		other.control(request)
		other.heard("message label 1")
	})
}

// TestTreesReplacedStream: an announcement or a request is lost with its stream. A queued copy would be written
// to the next stream, so a withheld one is announced again for as long.
func TestTreesReplacedStream(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, _, other, request := withholding(t)
		other.heard("have")
		time.Sleep(n.opts.maxWait() - trees.MaxRepair - hop)
		other.wire = dialFrom(t, other.host, n, protocolTrees)
		other.subscribe(topicA)
		other.heard("have")
		other.control(request)
		other.heard("message label 1")
	})
}

// TestTreesBannedPeer: until its connection is closed, a banned peer's announcements are not followed.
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
			l.heard(want)
		}
	})
}

// TestTreesLinger: a node that stops answers a peer that is far away, and meanwhile forwards what it gets.
func TestTreesLinger(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n, parent, other, request := withholding(t)
		go n.Close()
		time.Sleep(trees.MaxRepair / 2)
		parent.sendLabelled(samples(t, 2, 3, 100)[0], firstLabel)
		other.heard("have, message label 1")
		other.control(request)
		other.heard("message label 1")
		if got := n.passed.load(); got != 3 {
			t.Errorf("%d messages were delivered, want 3", got)
		}
	})
}

// TestTreesAnnounceAlong: a copy takes the announcements for its peer along.
func TestTreesAnnounceAlong(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		_, parent, other, _ := withholding(t)
		data := samples(t, 2, 4, 100)
		time.Sleep(trees.MaxRepair / 10) // a quiet node announces early, and then not for a while
		parent.sendLabelled(data[0], firstLabel)
		time.Sleep(trees.MaxRepair / 4)
		before := len(other.rpcs)
		parent.sendLabelled(data[1], firstLabel+1)
		time.Sleep(hop)
		if before != 1 || len(other.rpcs) != 3 {
			t.Errorf("%d RPCs before the copy and %d with it, want 1 and 3", before, len(other.rpcs))
		}
	})
}

// FuzzTreesControl: of any control, the forest takes only announcements and duplicates away from gossipsub, and it
// asks for each message that it has taken of a joined topic.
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
	f.Fuzz(func(t *testing.T, wire []byte) {
		field, router := protowire.AppendBytes(protowire.AppendTag(nil, 3, protowire.BytesType), wire), trees.New(longestWait)
		rest := editControl(slices.Clone(field), func(c *pubsubpb.ControlMessage) {
			takeControl(router, 0, "peer", c, func(topic string) bool { return topic == topicA })
		})
		sent, yielded := new(pubsubpb.ControlMessage), &pubsubpb.RPC{Control: new(pubsubpb.ControlMessage)}
		if proto.Unmarshal(wire, sent) != nil || len(field) > pubsub.DefaultMaxControlMessageSize {
			if !slices.Equal(rest, field) {
				t.Errorf("gossipsub gets %x of the malformed %x", rest, field)
			}
			return
		}
		if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(rest, yielded); err != nil {
			t.Fatal(err)
		}
		left := yielded.Control
		handled := announced(left)
		maps.Copy(handled, requested(router.Tick(trees.MaxRepair)))
		if want := announced(sent); !maps.Equal(handled, want) {
			t.Errorf("asked for or left to gossipsub: %v, want %v", handled, want)
		}
		if left.Ihave, sent.Ihave, sent.Idontwant = nil, nil, nil; !proto.Equal(left, sent) {
			t.Errorf("gossipsub gets %v of %v", left, sent)
		}
	})
}

func requested(all []trees.Control) map[string]bool {
	ids := make(map[string]bool)
	for _, want := range controlMessage(all...).GetIwant() {
		for _, id := range want.GetMessageIDs() {
			ids[id] = true
		}
	}
	return ids
}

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
	l.wire = dialFrom(t, h, n, protocolTrees)
	return l.grafted(n)
}

func (l *listener) grafted(n *node) *listener {
	l.subscribe(topicA)
	p2ptest.Poll(l.t, "the mesh", func() bool { return slices.Contains(n.MeshPeers(topicA), l.host.ID()) })
	return l
}

func (l *listener) sendLabelled(data []byte, label uint64) {
	l.write(&pubsubpb.RPC{Publish: []*pubsubpb.Message{{Topic: proto.String(topicA), Data: data, Seqno: binary.BigEndian.AppendUint64(nil, label)}}})
}

func (l *listener) control(c *pubsubpb.ControlMessage) { l.write(&pubsubpb.RPC{Control: c}) }

// heard lets time pass, and names what the node has sent meanwhile.
func (l *listener) heard(want string) {
	l.t.Helper()
	time.Sleep(trees.MaxRepair)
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

// TestTreesOnTheWire follows the wire format in the document of package trees.
func TestTreesOnTheWire(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Path: PathZerocopy, Routing: RoutingTrees})
		parent, other, plain := treePeer(t, n), treePeer(t, n), listen(t, n).grafted(n)
		label := firstLabel
		data := samples(t, 0, 4, 100_000)
		id := func(i int) []string { return []string{GossipID(topicA, data[i])} }

		invalid := []byte{0xff}
		parent.sendLabelled(invalid, label)
		parent.heard("")
		other.sendLabelled(invalid, label)
		other.heard("")

		parent.sendLabelled(data[0], label)
		other.heard("message label 1")
		plain.heard("message")
		other.sendLabelled(data[0], label)
		other.heard("close")

		for _, l := range []*listener{other, plain} {
			l.control(&pubsubpb.ControlMessage{Idontwant: []*pubsubpb.ControlIDontWant{{MessageIDs: id(0)}}})
			l.heard("")
		}
		parent.sendLabelled(data[1], label)
		other.heard("have")
		plain.heard("message")
		for l, want := range map[*listener]string{other: "message label 1", plain: "message"} {
			l.control(&pubsubpb.ControlMessage{Iwant: []*pubsubpb.ControlIWant{{MessageIDs: id(1)}}})
			l.heard(want)
		}

		plain.sendLabelled(data[2], label)
		other.heard("message")
		parent.heard("message")

		// Both announce a message, and the first withholds it.
		for _, l := range []*listener{parent, other} {
			l.control(&pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: proto.String(topicA), MessageIDs: id(3)}}})
			time.Sleep(trees.MaxRepair / 5)
		}
		if len(parent.rpcs) != 1 || len(other.rpcs) != 0 {
			t.Errorf("%d requests to the first announcer and %d to the second", len(parent.rpcs), len(other.rpcs))
		}
		other.heard("want")
	})
}

// TestTreesAmongScoringPeers: bare gossipsub gets every message from nodes that route by trees, and has no
// penalty for them, although it wants nearly every message from each peer in its mesh.
func TestTreesAmongScoringPeers(t *testing.T) {
	heavy(t)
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
		// So far away that both have each message before its copy comes back.
		p2ptest.NetworkOf(t).SetLink(h.ID(), last.host.ID(), p2ptest.Link{Delay: 4 * hop})
		p2ptest.Connect(t, h, far.host)
		p2ptest.Connect(t, h, last.host)
		time.Sleep(3 * time.Second)
		first.burst(1, 1+messages, 100)
		for range messages {
			if _, err := sub.Next(p2ptest.Deadline(t)); err != nil {
				t.Fatal(err)
			}
		}
		expectAll(t, 1+messages, near, far, last)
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

// TestTreesBurst: a burst that is longer than the queues inside a node survives the failure of the parent.
func TestTreesBurst(t *testing.T) {
	heavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 3000
		first, _, far, last := diamond(t, Options{Path: PathZerocopy}, ignoring())
		first.burst(1, 1+messages, 100)
		expectAll(t, 1+messages, far, last)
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
