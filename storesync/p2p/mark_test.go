package p2p

import (
	"fmt"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// pair is two Syncers that talk over in-memory streams and share a fake clock.
type pair struct {
	t       *testing.T
	now     time.Time
	stores  [numSides]*memStore
	syncers [numSides]*Syncer
}

func newPair(t *testing.T, began, answered *memStore, o Options) *pair {
	p := &pair{t: t, now: time.Now(), stores: [numSides]*memStore{began, answered}}
	o.Range, o.PeerRate, o.now = time.Hour, 1000, func() time.Time { return p.now }
	p.syncers = [numSides]*Syncer{pipeSyncer(t, began, o), pipeSyncer(t, answered, o)}
	return p
}

func (p *pair) sync() Report {
	p.t.Helper()
	began, answered, _ := syncOverPipe(p2ptest.Deadline(p.t), p.syncers[Began], p.syncers[Answered], nil, Began)
	if began.err != nil || answered.err != nil {
		p.t.Fatal(began.err, answered.err)
	}
	return began.Report
}

// restart replaces one side's Syncer with a new one on the store s.
func (p *pair) restart(side Side, s *memStore) {
	p.stores[side], p.syncers[side] = s, pipeSyncer(p.t, s, p.syncers[side].opts)
}

func (s *memStore) drop(i int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := numbered(i)
	delete(s.messages, hashOf(m))
	s.set.Delete(message.Key{Timestamp: m.GetTimestamp(), Hash: hashOf(m)})
}

// refuseFrom makes s refuse the messages numbered i and above.
func (s *memStore) refuseFrom(i int) {
	s.accept = func(env *message.Envelope) (bool, error) {
		if m, _ := env.Message(siteReceive); m.GetTimestamp() >= numbered(i).GetTimestamp() {
			return false, ErrRefused
		}
		return true, nil
	}
}

// Stores that refuse some of each other's messages never become equal, so their sessions skip old messages. With or
// without such refusals, the next session must notice and repair a change to either side's old messages.
func TestOldMessagesConverge(t *testing.T) {
	const refused = 1000 // messages from this number on are refused
	changes := map[string]func(p *pair, side Side){
		"a third node brings one": func(p *pair, side Side) { p.stores[side].put(numbered(500)) },
		"restored while it runs":  func(p *pair, side Side) { p.stores[side].drop(7) },
		"one for another":         func(p *pair, side Side) { p.stores[side].drop(7); p.stores[side].put(numbered(500)) },
		"restarted empty": func(p *pair, side Side) {
			s := newStore().join(topic)
			s.refuseFrom(refused)
			p.restart(side, s)
		},
	}
	for name, change := range changes {
		for side := range numSides {
			for _, differ := range []bool{false, true} {
				t.Run(fmt.Sprint(name, ", ", side, ", differ ", differ), func(t *testing.T) {
					p := newPair(t, storeOf(0, 40).join(topic), storeOf(30, 100).join(topic), Options{})
					for i, s := range p.stores {
						if s.refuseFrom(refused); differ {
							s.put(numbered(refused + i))
						}
					}
					for range 3 {
						p.sync()
					}
					if r := p.sync(); r.Need+r.Have > 0 {
						t.Fatalf("before the change: %+v, want no difference found", r)
					}
					change(p, side)
					p.sync()
					var below [numSides]int
					for i, s := range p.stores {
						below[i] = s.set.Snapshot(0, numbered(refused).GetTimestamp()).Len()
					}
					if below[Began] != below[Answered] || below[Began] < 100 {
						t.Errorf("the sides have %d messages, want the same 100 or more", below)
					}
				})
			}
		}
	}
}

// Old messages that one side has refused are not fetched again when the refusals expire, even while retention deletes
// the oldest messages. They are fetched again after that side calls Reconsider or restarts.
func TestOldRefusedMessagesAreNotRefetched(t *testing.T) {
	for refuser := range numSides {
		for name, forgetRefusals := range map[string]func(p *pair){
			"reconsiders": func(p *pair) { p.syncers[refuser].Reconsider() },
			"restarts":    func(p *pair) { p.restart(refuser, p.stores[refuser]) },
		} {
			t.Run(fmt.Sprint(refuser, " ", name), func(t *testing.T) {
				p := newPair(t, storeOf(0, 50).join(topic), storeOf(0, 50).join(topic), Options{})
				oldest := 0
				for _, s := range p.syncers {
					s.store.Oldest = func() message.Key { return message.Key{Timestamp: numbered(oldest).GetTimestamp()} }
				}
				p.stores[refuser].refuseFrom(0)
				p.stores[1-refuser].fill(topic, 100, 110)
				for range 3 {
					p.sync()
				}
				for ; oldest < 5; p.now = p.now.Add(defaults.RefusalTTL) {
					for _, s := range p.stores {
						s.drop(oldest)
					}
					oldest++
					if r := p.sync(); r.Need+r.Have > 0 {
						t.Errorf("%+v, want no difference found", r)
					}
				}
				if got := len(p.stores[refuser].accepted()); got != 10 {
					t.Errorf("10 messages were fetched %d times", got)
				}
				p.stores[refuser].accept = nil
				forgetRefusals(p)
				p.sync()
				expectSame(t, p.stores[Began], p.stores[Answered])
			})
		}
	}
}

// After a refusal, sessions skip old messages. An old message that is added later must still reach the peer.
func TestLateOldMessageIsSynced(t *testing.T) {
	sa, sb, late := storeOf(0, 10).join(topic), storeOf(0, 11).join(topic), numbered(-5)
	sa.refuseFrom(10)
	p := newPair(t, sa, sb, Options{})
	p.sync()
	sa.put(late)
	if r := p.sync(); r.Served != 1 {
		t.Errorf("%+v, want the old message served", r)
	}
}

// Even after maxFailures failures to store a message, the message is fetched again once the retry backoff has passed.
func TestStoreRecovers(t *testing.T) {
	for failing := range numSides {
		p := newPair(t, newStore().join(topic), newStore().join(topic), Options{Refusals: 5})
		p.stores[1-failing].fill(topic, 0, 20)
		p.stores[failing].accept = func(*message.Envelope) (bool, error) { return false, errDisk }
		for range 2 * maxFailures {
			p.sync()
		}
		p.stores[failing].accept = nil
		p.now = p.now.Add(minRetryBackoff)
		p.sync()
		expectSame(t, p.stores[Began], p.stores[Answered])
	}
}

// Even if the peer has failed maxFailures times to load a message, it is asked again once the retry backoff has passed.
func TestPeerStoreRecovers(t *testing.T) {
	for failing := range numSides {
		p := newPair(t, newStore().join(topic), newStore().join(topic), Options{Refusals: 5})
		p.stores[failing].fill(topic, 0, 20).loadErr = errDisk
		for range 2 * maxFailures {
			p.sync()
		}
		p.stores[failing].loadErr = nil
		p.now = p.now.Add(minRetryBackoff)
		p.sync()
		expectSame(t, p.stores[Began], p.stores[Answered])
	}
}
