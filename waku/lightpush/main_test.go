package lightpush

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const (
	shard0  = "/waku/2/rs/7/0"
	shard3  = "/waku/2/rs/7/3"
	toychat = "/toychat/2/huilong/proto" // a content topic that js-waku's tests map to shard 3 of 8
	now     = 1767225600000000001        // the server's clock, in Unix nanoseconds
)

// A testRelay is a running relay of a Waku network, with the messages that it has handed to its store.
type testRelay struct {
	*relay.Relay
	host   host.Host
	counts counters.Set
	stored chan *message.Envelope
}

var siteTest = counters.NewSite("lightpushtest.store")

// newTestRelay returns a relay on shard0 and shard3. Its validator for shard0 refuses the content topic "/refused".
func newTestRelay(t *testing.T) *testRelay {
	t.Helper()
	r := &testRelay{host: p2ptest.Host(t), counts: counters.New(), stored: make(chan *message.Envelope, 100)}
	var err error
	r.Relay, err = relay.New(r.host, relay.Options{
		Network: relay.NetworkWaku, Path: relay.PathZerocopy, Counts: r.counts, Topics: []string{shard3}, AllowNoPeers: true,
		Store: func(_ context.Context, env *message.Envelope) error {
			_, err := env.Key(siteTest)
			r.stored <- env
			return err
		},
		Restore: func(context.Context, *message.Envelope) error {
			t.Error("a pushed message would be archived whatever its age")
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	wiretest.Run(t, r)
	if err := r.Join(shard0, func(_ context.Context, env *message.Envelope) error {
		if env.Decoded().GetContentTopic() == "/refused" {
			return errors.New("not here")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *testRelay) next(t *testing.T) *message.Envelope {
	t.Helper()
	select {
	case env := <-r.stored:
		return env
	case <-p2ptest.Deadline(t).Done():
		t.Fatal("no message came")
		return nil
	}
}

// A fixture is a running Server with its relay and a client's host.
type fixture struct {
	*Server
	serverRelay *testRelay
	client      host.Host
}

func start(t *testing.T, o Options, beforeRun ...func(*Server)) fixture {
	t.Helper()
	f := fixture{serverRelay: newTestRelay(t), client: p2ptest.Host(t)}
	o.Cluster = 7
	o.now = func() time.Time { return time.Unix(0, now) }
	var err error
	if f.Server, err = NewServer(f.serverRelay.host, f.serverRelay.Relay, o); err != nil {
		t.Fatal(err)
	}
	for _, modify := range beforeRun {
		modify(f.Server)
	}
	wiretest.Run(t, f.Server)
	p2ptest.Connect(t, f.client, f.host)
	return f
}

// addPeers connects n relays to the server's relay.
func (f fixture) addPeers(t *testing.T, n int) (peers []*testRelay) {
	t.Helper()
	for range n {
		peers = append(peers, newTestRelay(t))
		p2ptest.Connect(t, peers[len(peers)-1].host, f.host)
	}
	for _, topic := range []string{shard0, shard3} {
		if err := f.serverRelay.WaitMesh(p2ptest.Deadline(t), topic, n); err != nil {
			t.Fatal(err)
		}
	}
	return peers
}

// These helpers use the field numbers of the specification. stamped and unstamped encode a message with and without a
// timestamp. v3 and v2 encode a request of lightpush 3.0.0 and 2.0.0-beta1.

func unstamped(payload string) wiretest.Fields {
	return wiretest.Fields{}.Text(1, payload).Text(2, toychat)
}

func stamped(payload string) wiretest.Fields { return unstamped(payload).Sint(10, 5) }

var withID = wiretest.Fields{}.Text(1, "id")

func v3(topic string, m wiretest.Fields) wiretest.Fields { return withID.Text(20, topic).Bytes(21, m) }

func v2(topic string, m wiretest.Fields) wiretest.Fields {
	return withID.Bytes(2, wiretest.Fields{}.Text(1, topic).Bytes(2, m))
}

// An answer is a response of either protocol version. In 2.0.0-beta1, code holds the field is_success.
type answer struct {
	id    string
	code  uint64
	desc  string
	peers uint64
}

func (f fixture) ask(t *testing.T, request wiretest.Fields) answer {
	t.Helper()
	r := wiretest.Ask(t, f.client, f.host, "/vac/waku/lightpush/3.0.0", request)
	a := answer{id: r.Text(t, 1), code: r.Varint(t, 10), desc: r.Text(t, 11)}
	if r.Varints[12] != nil {
		a.peers = r.Varint(t, 12)
	}
	return a
}

func (f fixture) askLegacy(t *testing.T, request wiretest.Fields) answer {
	t.Helper()
	r := wiretest.Ask(t, f.client, f.host, "/vac/waku/lightpush/2.0.0-beta1", request)
	inner := wiretest.Parse(t, r.One(t, 3))
	return answer{id: r.Text(t, 1), code: inner.Varint(t, 1), desc: inner.Text(t, 2)}
}
