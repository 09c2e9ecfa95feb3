package p2p

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/message"
)

// A store may keep the Envelopes that it accepts. Envelope.Bytes aliases the frame with either decoder, so a frame's
// buffer must not be reused.
func TestAcceptedMessagesOutlastLaterFrames(t *testing.T) {
	const messages = 10
	for _, decoder := range []message.Decoder{message.Copying, message.Aliasing} {
		var kept []*message.Envelope
		p := newPair(t, newStore(), storeOf(0, messages), Options{})
		p.syncers[Began].opts.Format.Decoder = decoder
		p.stores[Began].accept = func(env *message.Envelope) (bool, error) {
			kept = append(kept, env)
			return true, nil
		}
		if p.sync(); len(kept) != messages {
			t.Fatalf("%v: %d of %d messages came", decoder, len(kept), messages)
		}
		for i, env := range kept {
			want := numbered(i)
			if env.Topic() != topic || !bytes.Equal(env.Bytes(), messageFrame(t, topic, want)[1]) || !proto.Equal(env.Decoded(), want) {
				t.Errorf("%v: message %d has become %q on %q", decoder, i, env.Bytes(), env.Topic())
			}
		}
	}
}

// A store may keep a message's topic string without its frame, which can be large. The string must not pin the frame.
func TestTopicDoesNotKeepItsFrame(t *testing.T) {
	var name string
	var frame weak.Pointer[byte]
	p := newPair(t, newStore(), storeOf(0, 1), Options{})
	p.stores[Began].accept = func(env *message.Envelope) (bool, error) {
		name, frame = env.Topic(), weak.Make(&env.Bytes()[0])
		return false, ErrRefused
	}
	p.sync()
	if runtime.GC(); frame.Value() != nil || name != topic {
		t.Errorf("the topic %q keeps its frame in memory", name)
	}
}

// A store may return the same slice of topics each time, so a session must not sort it in place.
func TestSessionDoesNotModifyTheStoresTopics(t *testing.T) {
	want := []string{"c", "b", "a"}
	topics, shown := slices.Clone(want), slices.Clone(want)
	p := newPair(t, newStore().join(topics...), newStore(), Options{})
	p.syncers[Began].store.Shown = func(peer.ID) []string { return shown }
	p.sync()
	if !slices.Equal(topics, want) || !slices.Equal(shown, want) {
		t.Errorf("the store's topics have become %q and the shown ones %q, want %q", topics, shown, want)
	}
}

// scope.shared must not filter in place: the session still needs the full list of the store's topics.
func TestSharedDoesNotModifyItsArgument(t *testing.T) {
	topics := []string{"a", "b"}
	if got := newScope(0, mark{}, []string{"b"}).shared(topics); !slices.Equal(got, []string{"b"}) || !slices.Equal(topics, []string{"a", "b"}) {
		t.Errorf("shared %q, and the argument has become %q", got, topics)
	}
}

// Options.Peers may return the same slice each time. If choosePeer changed it, peers would lose their turn.
func TestChoosePeerDoesNotModifyTheCallersPeers(t *testing.T) {
	want := []peer.ID{"a", "b", "c"}
	peers := slices.Clone(want)
	s := pipeSyncer(t, newStore(), Options{Peers: func() []peer.ID { return peers }})
	for round := range 3 {
		var chosen []peer.ID
		for range want {
			p, _ := s.choosePeer("", nil)
			chosen = append(chosen, p)
		}
		if slices.Sort(chosen); !slices.Equal(chosen, want) {
			t.Errorf("round %d has chosen %q", round, chosen)
		}
	}
	if s.choosePeer("a", nil); !slices.Equal(peers, want) {
		t.Errorf("the caller's peers have become %q", peers)
	}
}
