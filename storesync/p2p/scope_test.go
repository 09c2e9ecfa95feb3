package p2p

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// A session compares only the topics that both sides have joined, whatever else they store.
func TestSharedTopics(t *testing.T) {
	sa := newStore().join("both", "a").fill("both", 0, 60).fill("a", 0, 50).fill("left", 0, 50)
	sb := newStore().join("both", "left").fill("both", 40, 100).fill("a", 0, 70).fill("left", 0, 70)
	a, b := start(t, sa, Options{}), start(t, sb, Options{})
	for _, step := range []struct {
		name       string
		topics     []string
		need, have int
	}{
		{"one in common", []string{"both", "a"}, 40, 40},
		{"none in common", []string{"a"}, 0, 0},
		{"none at all", []string{}, 0, 0},
		{"another joined", []string{"both", "left"}, 20, 0},
	} {
		sa.join(step.topics...)
		r := a.sync(t, b)
		if r.Need != step.need || r.Received != step.need || r.Have != step.have || r.Served != step.have || r.Refused > 0 || r.More {
			t.Errorf("%s: %+v, want %d fetched and %d served", step.name, r, step.need, step.have)
		}
	}
}

// A scope frame lists up to maxTopics topics. An initiator with more topics compares its whole store instead.
func TestManyTopics(t *testing.T) {
	topics := make([]string, maxTopics+1)
	for i := range topics {
		topics[i] = fmt.Sprint("topic ", i)
	}
	sa := newStore().join(topics[:maxTopics]...)
	sb := newStore().join(topics...).fill(topics[0], 0, 3).fill(topics[maxTopics-1], 0, 3).fill(topics[maxTopics], 0, 3)
	a, b := start(t, sa, Options{}), start(t, sb, Options{})
	if r := a.sync(t, b); r.Need != 6 || len(sa.keys()) != 6 {
		t.Errorf("%+v, want 6 fetched", r)
	}
	sa.fill(topics[7], 0, 3)
	if r := b.sync(t, a); r.Received != 3 {
		t.Errorf("with more topics than a scope holds: %+v, want 3 fetched", r)
	}
}

func TestHostileScopes(t *testing.T) {
	named := func(topics ...string) []byte { return newScope(0, mark{}, topics).encode() }
	for name, c := range map[string]struct {
		scope         []byte
		want          string
		responderOnly bool // the scope is invalid only if the responder sends it
	}{
		"half a topic":       {named(topic)[:len(named(topic))-1], "topic: 8 bytes wanted", false},
		"half a mark":        {[]byte{0, 0, 0, 1}, "digest", false},
		"one topic too many": {named(make([]string, maxTopics+1)...), "limit 16384", false},
		"huge":               {make([]byte, maxScopeBytes), "want 1 to", false},
		"a topic not named":  {named(topic, "other"), "2 topics, of which 1", true},
	} {
		t.Run(name, func(t *testing.T) {
			a, h := start(t, storeOf(0, 3).join(topic), Options{}), newHostile(t)
			h.host.SetStreamHandler(TopicsID, func(s network.Stream) {
				defer s.Close()
				w := newWire(s, 20*time.Second, time.Now().Add(20*time.Second))
				hello, _ := w.expect(kindHello, maxHelloBytes)
				_ = w.write(kindHello, hello)
				_ = w.write(kindScope, c.scope)
				_ = w.flush()
			})
			p2ptest.Connect(t, a.host, h.host)
			if _, err := a.Sync(p2ptest.Deadline(t), h.host.ID()); !errors.Is(err, ErrFault) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("in an answer: %v, want a fault that tells of %q", err, c.want)
			}
			if c.responderOnly {
				return
			}
			other := p2ptest.Host(t)
			p2ptest.Connect(t, other, a.host)
			s, err := other.NewStream(p2ptest.Deadline(t), a.host.ID(), TopicsID)
			if err != nil {
				t.Fatal(err)
			}
			w := newWire(s, 20*time.Second, time.Now().Add(20*time.Second))
			_ = w.write(kindHello, defaultTerms().encode())
			_ = w.write(kindScope, c.scope)
			_ = w.flush()
			_, _ = io.Copy(io.Discard, w.in)
			if waitSessions(t, a); !a.roster.shunned(other.ID()) {
				t.Errorf("in a question: the peer is not shunned; %+v", a.Stats())
			}
		})
	}
}

// A message on an unshared topic does not reach the store, even if the peer has indexed it under a shared topic.
func TestMessageOutsideTheScope(t *testing.T) {
	sa, sb, m := newStore().join("both", "a"), newStore().join("both"), numberedOn("a", 0)
	sb.set.InsertOn("both", message.Key{Timestamp: m.GetTimestamp(), Hash: hashOf(m)})
	sb.put(m)
	if r := start(t, sa, Options{}).sync(t, start(t, sb, Options{})); r.Refused != 1 || len(sa.accepted()) > 0 {
		t.Errorf("%+v, %d accepted, want it refused", r, len(sa.accepted()))
	}
}
