package node

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p"
	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/p2p/hostoption"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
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

// runNode runs n until the test ends. Run must then return nil, unless the test has taken its result with wait.
func runNode(t *testing.T, n *Node) *running {
	t.Helper()
	return runNodeOn(t, n, p2ptest.Transport(t))
}

// runNodeOn is runNode with an option that replaces the transports of n's host.
func runNodeOn(t *testing.T, n *Node, transports libp2p.Option) *running {
	t.Helper()
	ctx := hostoption.With(context.Background(), transports)
	r := &running{Node: n, ended: make(chan error, 1)}
	go func() { r.ended <- n.Run(ctx); close(r.ended) }()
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
	if err := r.wait(t); err != nil {
		t.Errorf("run: %v", err)
	}
	if err := <-closed; err != nil {
		t.Errorf("close: %v", err)
	}
}

// wait waits for Run to return, and returns its error. Later calls return nil.
func (r *running) wait(t *testing.T) error {
	t.Helper()
	select {
	case err := <-r.ended:
		return err
	case <-p2ptest.Deadline(t).Done():
		t.Fatal("node does not end")
		return nil
	}
}

// connect connects a to b, and waits until both have a mesh peer on each of the topics.
func connect(t *testing.T, a, b *running, topics ...string) {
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

// numbered returns test message i, whose timestamp is in 1970.
func numbered(i int) *pb.WakuMessage {
	return &pb.WakuMessage{
		Payload:      fmt.Appendf(nil, "message %d", i),
		ContentTopic: "/test/1/node/proto",
		Timestamp:    new(int64(1000 + i)),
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

// A keyChan stands in for an application: its stage method sends the key of each message to the channel.
type keyChan chan message.Key

func (a keyChan) stage(_ context.Context, env *message.Envelope) error {
	key, err := env.Key(siteTest)
	if err == nil {
		a <- key
	}
	return err
}

// take returns the next n keys, ascending.
func (a keyChan) take(t *testing.T, n int) (keys []message.Key) {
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

func collectKeys(t *testing.T, all iter.Seq2[message.Key, error]) (keys []message.Key) {
	t.Helper()
	for k, err := range all {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, k)
	}
	return keys
}

// faultyBackend takes a function from fault before each insert and calls it. If that fails, so does the insert.
type faultyBackend struct {
	archive.Backend
	fault chan func() error // one for each insert
}

func (f faultyBackend) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	if err := (<-f.fault)(); err != nil {
		return nil, err
	}
	return f.Backend.Insert(ctx, rows)
}

// faultyNode returns a node on shard0 that needs no peers and is not running yet, and its backend.
func faultyNode(t *testing.T, o Options) (*Node, faultyBackend) {
	t.Helper()
	o.Archive = "memory"
	o.Relay.Topics = []string{shard0}
	o.Relay.AllowNoPeers = true
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	backend := faultyBackend{Backend: archive.NewMemory(), fault: make(chan func() error, 1)}
	n.openBackend = func(context.Context) (archive.Backend, error) { return backend, nil }
	return n, backend
}

func options(topics ...string) Options {
	return Options{Relay: relay.Options{Topics: topics}, Listen: []string{loopback}}
}
