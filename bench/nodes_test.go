package bench

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/test/locktest"
	"github.com/msgpath/msgpath/verdict"
)

// More peers or topics must not add encodes or copies on the publisher A or the receiver B. The extra peers, to which B
// forwards, must do no more work than B.
func TestMorePeersAddNoEncodesOrCopies(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	o := smallOptions()
	for _, peers := range []int{0, 1, 16} {
		o.Arms = append(o.Arms, nodeArm(Macro, fmt.Sprint("peers=", peers), relay.PathZerocopy, func(n *NodeOptions) { n.peers, n.topics = peers, 1+peers%5 }))
	}
	r := mustRun(t, o)
	for i, run := range r.Runs {
		peers := []int{0, 1, 16}[i]
		for _, metric := range []string{"decodes/msg", "hashes/msg", "encodes/msg", "copies/msg"} {
			if !counters.Enabled {
				break
			}
			for _, n := range run.Nodes {
				got := r.Values(run.Series, metric, verdict.Where{Node: n.Name})[0]
				locked := verdict.Series{Scenario: Macro, Path: "zerocopy"}
				if n.Name == "A" || n.Name == "B" {
					if want := locktest.Count(t, locked, n.Name, metric); got != want {
						t.Errorf("%s: %s of node %s are %v, want %v", run.Name(), metric, n.Name, got, want)
					}
				} else if limit := locktest.Count(t, locked, "B", metric); got > limit || got == 0 && metric == "decodes/msg" {
					t.Errorf("%s: %s of peer %s are %v, and %v of the receiver", run.Name(), metric, n.Name, got, limit)
				}
			}
		}
		if len(run.Nodes) != 2+peers {
			t.Errorf("%s: nodes %+v", run.Name(), run.Nodes)
		}
	}
}

// After a failed Start, Close must succeed, even twice, and leave no goroutine running.
func TestTargetsThatDoNotStart(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o := NodeOptions{Archive: "memory", peers: 1, lightPeers: 1, Logger: slog.New(slog.DiscardHandler)}
	for _, target := range []Target{newMicro(o), NewMacro(o), newRaw(o), newReferenceRelay(o)} {
		if err := target.Start(ctx, nil); err == nil {
			t.Errorf("%T started", target)
		}
		for range 2 {
			if err := target.Close(); err != nil {
				t.Errorf("%T: %v", target, err)
			}
		}
	}
}

func TestSeveralTopics(t *testing.T) {
	for scenario, newTarget := range map[string]func(NodeOptions) Target{Micro: newMicro, Macro: NewMacro} {
		for _, lightPeers := range []int{0, 1} {
			o := tinyOptions(scenario, "zerocopy")
			o.Arms = []Arm{{Series: verdict.Series{Scenario: scenario, Path: "topics"}, Target: func(n NodeOptions) Target {
				n.topics = 2
				n.lightPeers = lightPeers
				return newTarget(n)
			}}}
			r, err := Run(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			if reason := r.Runs[0].Unusable; reason != "" {
				t.Errorf("%s with %d light peers is invalid: %s", scenario, lightPeers, reason)
			}
		}
	}
}

func TestRawReportsStartError(t *testing.T) {
	raw := newRaw(NodeOptions{Base: node.Options{Relay: relay.Options{ValidateWorkers: -1}}})
	if err := raw.Start(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "gossipsub") {
		t.Errorf("got %v, want what keeps gossipsub from starting", err)
	}
}

// A deliveryTracker must report a message once, when the receiver (node 0) and all its peers have it, in any order. The
// report has the time of the last arrival.
func TestDeliveryTrackerWaitsForAllPeers(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}} {
		g := newDeliveryTracker(2, 2)
		arrive := func(step, node int) {
			d := Delivery{Index: 1, At: time.Unix(int64(step), 0)}
			if node == 0 {
				d.Committed = time.Unix(9, 0)
			}
			if err := g.checkAndRecordArrival(node, d); err != nil {
				t.Fatal(err)
			}
		}
		for step, node := range order {
			arrive(step, node)
			if got, want := len(g.delivered), step/2; got != want {
				t.Errorf("%v: %d reports after %d arrivals", order, got, step+1)
			}
		}
		if d := <-g.delivered; d.Index != 1 || d.Committed != time.Unix(9, 0) || d.At != time.Unix(2, 0) {
			t.Errorf("%v: %+v", order, d)
		}
		for step, node := range order {
			arrive(step, node)
			if len(g.delivered) != 1 || (<-g.delivered).Index != 1 {
				t.Errorf("%v: what comes again is not reported", order)
			}
		}
		if g.checkAndRecordArrival(0, Delivery{Index: 2}) == nil || g.checkAndRecordArrival(1, Delivery{Index: -1}) == nil {
			t.Error("a message that was not published has no error")
		}
		for range 10 { // repeated arrivals must not block, even when g.delivered is full
			arrive(0, 0)
		}
	}
}

func archiveOf(t *testing.T, ms ...*pb.WakuMessage) *archive.Archive {
	t.Helper()
	stored := make(chan error, len(ms))
	a, err := archive.New(archive.NewMemory(), archive.Options{Stored: func(_ *message.Envelope, err error) { stored <- err }})
	if err != nil {
		t.Fatal(err)
	}
	go a.Run(context.WithoutCancel(t.Context()))
	t.Cleanup(func() { a.Close() })
	for _, m := range ms {
		env, err := message.Seal(counters.New(), message.Format{}, PubsubTopic, m, siteApp)
		if err != nil {
			t.Fatal(err)
		}
		if err := a.Store(t.Context(), env); err != nil {
			t.Fatal(err)
		}
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	return a
}

func TestVerifyFindsWhatIsMissingAddedOrAltered(t *testing.T) {
	messages := generateAll(1, DefaultProfile(), 3, time.Now(), 0)
	want := make(map[message.Key]bool)
	for _, m := range messages {
		want[message.Key{Timestamp: m.GetTimestamp(), Hash: message.Blake3.Sum(PubsubTopic, m)}] = true
	}
	other := generateAll(2, DefaultProfile(), 1, time.Unix(0, messages[2].GetTimestamp()), 0)[0]
	complete := archiveOf(t, messages...)
	stored, err := complete.Get(t.Context(), message.Blake3.Sum(PubsubTopic, messages[1]))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		archive *archive.Archive
		alter   byte
		want    string
	}{
		{complete, 0, ""},
		{archiveOf(t, messages[:2]...), 0, "1 of 3 messages are missing"},
		{archiveOf(t, messages[0], messages[1], other), 0, "not published"},
		{complete, 1, "altered"}, // stored shares its payload with this in-memory archive
	} {
		stored.Message.Payload[100] ^= c.alter
		err := verifyArchive(t.Context(), c.archive, NodeOptions{}, want)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestCheckNodes(t *testing.T) {
	for want, n := range map[string]Account{
		"":                         {Node: verdict.Node{Delivered: 5}},
		"node B dropped 1":         {Node: verdict.Node{Delivered: 5, Dropped: 1}},
		"node B rejected 2":        {Node: verdict.Node{Delivered: 5, Rejected: 2}},
		"node B delivered 4 of 5":  {Node: verdict.Node{Delivered: 4}},
		"node B delivered 6 of 5":  {Node: verdict.Node{Delivered: 6}},
		"node B counted nothing, ": {Node: verdict.Node{Delivered: 5}, Sites: []counters.SiteCounts{}},
	} {
		n.Name = "B"
		err := checkNodes([]Account{n}, 5)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A lost push to a light client must appear in Losses while the run is still going, and make the run invalid.
func TestLostPushIsReported(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	m := NewMacro(NodeOptions{Path: relay.PathZerocopy, Archive: "memory", lightPeers: 2, Logger: slog.New(slog.DiscardHandler)}).(*nodesTarget)
	defer m.Close()
	messages := generateAll(1, Profile{Sizes: []int{100}, Mix: []int{100}}, 500, time.Now(), 0)
	if err := m.Start(t.Context(), messages); err != nil {
		t.Fatal(err)
	}
	if err := m.lightPeers[1].host.Close(); err != nil {
		t.Fatal(err)
	}
	for i := 0; len(m.Losses()) == 0 && i < len(messages); i++ {
		if err := m.Publish(t.Context(), i); err != nil {
			t.Fatal(err)
		}
		for m.lightPeers[0].client.Stats().Delivered <= uint64(i) {
			runtime.Gosched()
		}
	}
	if lost := m.Losses(); len(lost) != 1 || !strings.Contains(lost[0], "node B: ") || !strings.Contains(lost[0], "pushes lost, cause ") {
		t.Fatalf("lost: %q", lost)
	}
	nodes, err := m.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := checkNodes(nodes[1:], nodes[1].Delivered); err == nil || !strings.Contains(err.Error(), "node B dropped") {
		t.Errorf("got %v", err)
	}
}

func TestAlteredPushIsFound(t *testing.T) {
	sent := generateAll(1, DefaultProfile(), 2, time.Unix(1, 0), 0)
	sentBatch := newBatch(0, sent)
	wrap := func(topic string, alter func(*pb.WakuMessage)) *message.Envelope {
		m := proto.CloneOf(sent[1])
		alter(m)
		env, err := message.Seal(counters.Set{}, message.Format{}, topic, m, siteApp)
		if err != nil {
			t.Fatal(err)
		}
		return env
	}
	if i, err := sentBatch.identifyUnaltered(wrap(PubsubTopic, func(*pb.WakuMessage) {}), []string{PubsubTopic}); i != 1 || err != nil {
		t.Errorf("unaltered: %d, %v", i, err)
	}
	for name, env := range map[string]*message.Envelope{
		"topic":     wrap("/other", func(*pb.WakuMessage) {}),
		"payload":   wrap(PubsubTopic, func(m *pb.WakuMessage) { m.Payload[100] ^= 1 }),
		"content":   wrap(PubsubTopic, func(m *pb.WakuMessage) { m.ContentTopic = "/x" }),
		"timestamp": wrap(PubsubTopic, func(m *pb.WakuMessage) { m.Timestamp = proto.Int64(1) }),
		"meta":      wrap(PubsubTopic, func(m *pb.WakuMessage) { m.Meta = []byte("m") }),
		"number":    wrap(PubsubTopic, func(m *pb.WakuMessage) { m.Payload[7] = 9 }),
		"no number": wrap(PubsubTopic, func(m *pb.WakuMessage) { m.Payload = nil }),
	} {
		if _, err := sentBatch.identifyUnaltered(env, []string{PubsubTopic}); err == nil {
			t.Errorf("another %s: not found", name)
		}
	}
}
