package node

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/postgrestest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(postgrestest.Main(m)) }

const (
	loopback = "/ip4/127.0.0.1/tcp/0"
	shard0   = "/waku/2/rs/0/0"
	shard1   = "/waku/2/rs/0/1"
)

var siteTest = counters.NewSite("nodetest.app")

// running is a Node on which Run was called.
type running struct {
	*Node
	ended chan error
}

func run(t *testing.T, o Options) *running {
	t.Helper()
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return runNode(t, n)
}

// runNode runs n until the test ends, when it must end without an error unless
// the test has taken its result.
func runNode(t *testing.T, n *Node) *running {
	t.Helper()
	n.transport = p2ptest.Transport(t)
	r := &running{Node: n, ended: make(chan error, 1)}
	go func() { r.ended <- n.Run(context.Background()); close(r.ended) }()
	t.Cleanup(func() { r.stop(t) })
	select {
	case <-n.Ready():
	case err := <-r.ended:
		t.Fatalf("node ended before it was ready: %v", err)
	case <-p2ptest.Deadline(t).Done():
		t.Fatal("node did not become ready")
	}
	return r
}

func (r *running) stop(t *testing.T) {
	t.Helper()
	closed := make(chan error, 1)
	go func() { closed <- r.Close() }()
	if err := r.end(t); err != nil {
		t.Errorf("run: %v", err)
	}
	if err := <-closed; err != nil {
		t.Errorf("close: %v", err)
	}
}

// end waits for the end of Run and returns its result, nil if it was returned before.
func (r *running) end(t *testing.T) error {
	t.Helper()
	select {
	case err := <-r.ended:
		return err
	case <-p2ptest.Deadline(t).Done():
		t.Fatal("node does not end")
		return nil
	}
}

// join connects a to b and waits until they are in each other's meshes.
func join(t *testing.T, a, b *running, topics ...string) {
	t.Helper()
	ctx := p2ptest.Deadline(t)
	if err := a.Connect(ctx, b.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		for _, n := range []*running{a, b} {
			if err := n.Relay().WaitMesh(ctx, topic, 1); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func numbered(i int) *pb.WakuMessage {
	return &pb.WakuMessage{
		Payload:      fmt.Appendf(nil, "message %d", i),
		ContentTopic: "/test/1/node/proto",
		Timestamp:    proto.Int64(int64(1000 + i)),
	}
}

// publish publishes messages first to last-1 and returns their keys.
func publish(t *testing.T, n *running, topic string, first, last int) (keys []message.Key) {
	t.Helper()
	for i := first; i < last; i++ {
		h, err := n.Relay().Publish(p2ptest.Deadline(t), topic, numbered(i))
		if err != nil {
			t.Fatalf("publish message %d: %v", i, err)
		}
		keys = append(keys, message.Key{Timestamp: int64(1000 + i), Hash: h})
	}
	return keys
}

// app is a stage that hands on the key of each message.
type app chan message.Key

func (a app) stage(_ context.Context, env *message.Envelope) error {
	key, err := env.Key(siteTest)
	if err == nil {
		a <- key
	}
	return err
}

// take returns the next n keys, ascending.
func (a app) take(t *testing.T, n int) (keys []message.Key) {
	t.Helper()
	ctx := p2ptest.Deadline(t)
	for len(keys) < n {
		select {
		case k := <-a:
			keys = append(keys, k)
		case <-ctx.Done():
			t.Fatalf("%d of %d messages arrived", len(keys), n)
		}
	}
	slices.SortFunc(keys, message.Key.Compare)
	return keys
}

func archived(t *testing.T, all iter.Seq2[message.Key, error]) (keys []message.Key) {
	t.Helper()
	for k, err := range all {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, k)
	}
	return keys
}

// faulty is a backend whose inserts do what a test says first.
type faulty struct {
	archive.Backend
	fault chan func() error // one for each insert
}

func (f faulty) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	if err := (<-f.fault)(); err != nil {
		return nil, err
	}
	return f.Backend.Insert(ctx, rows)
}

// faultyNode is a node alone on shard0 with a faulty archive.
func faultyNode(t *testing.T, o Options) (*Node, faulty) {
	t.Helper()
	o.Archive, o.Relay.Topics, o.Relay.AllowNoPeers = "memory", []string{shard0}, true
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	backend := faulty{Backend: archive.NewMemory(), fault: make(chan func() error, 1)}
	n.openBackend = func(context.Context) (archive.Backend, error) { return backend, nil }
	return n, backend
}

func options(topics ...string) Options {
	return Options{Relay: relay.Options{Topics: topics}, Listen: []string{loopback}}
}
