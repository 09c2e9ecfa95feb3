package p2p

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// pair is two Syncers that talk over streams in memory, by a clock of the test.
type pair struct {
	t       *testing.T
	now     time.Time
	shelves [sides]*shelf
	syncers [sides]*Syncer
}

func newPair(t *testing.T, began, answered *shelf, o Options) *pair {
	p := &pair{t: t, now: time.Now(), shelves: [sides]*shelf{began, answered}}
	o.Range, o.PeerRate, o.Now = time.Hour, 1000, func() time.Time { return p.now }
	p.syncers = [sides]*Syncer{offline(t, began, o), offline(t, answered, o)}
	return p
}

func (p *pair) sync() Report {
	p.t.Helper()
	began, answered, _ := converse(p2ptest.Deadline(p.t), p.syncers[Began], p.syncers[Answered], nil, Began)
	if began.err != nil || answered.err != nil {
		p.t.Fatal(began.err, answered.err)
	}
	return began.Report
}

// restart gives one side another shelf, and a Syncer that remembers nothing.
func (p *pair) restart(side Side, s *shelf) {
	p.shelves[side], p.syncers[side] = s, offline(p.t, s, p.syncers[side].opts)
}

func (s *shelf) drop(i int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := numbered(i)
	delete(s.messages, hashOf(m))
	s.set.Delete(message.Key{Timestamp: m.GetTimestamp(), Hash: hashOf(m)})
}

// refuseFrom makes a shelf refuse the messages from a number on.
func (s *shelf) refuseFrom(i int) {
	s.accept = func(env *message.Envelope) (bool, error) {
		if m, _ := env.Message(siteReceive); m.GetTimestamp() >= numbered(i).GetTimestamp() {
			return false, ErrRefused
		}
		return true, nil
	}
}

// Whatever happens to the old messages of either side after a complete session, the next one heals it. That
// also holds between stores that refuse some of each other's messages, and have stopped comparing those.
func TestOldMessagesConverge(t *testing.T) {
	const refused = 1000 // and above
	changes := map[string]func(p *pair, side Side){
		"a third node brings one": func(p *pair, side Side) { p.shelves[side].put(numbered(500)) },
		"restored while it runs":  func(p *pair, side Side) { p.shelves[side].drop(7) },
		"one for another":         func(p *pair, side Side) { p.shelves[side].drop(7); p.shelves[side].put(numbered(500)) },
		"restarted empty": func(p *pair, side Side) {
			s := newShelf().join(topic)
			s.refuseFrom(refused)
			p.restart(side, s)
		},
	}
	for name, change := range changes {
		for side := range sides {
			for _, differ := range []bool{false, true} {
				t.Run(fmt.Sprint(name, ", ", side, ", differ ", differ), func(t *testing.T) {
					p := newPair(t, shelfOf(0, 40).join(topic), shelfOf(30, 100).join(topic), Options{})
					for i, s := range p.shelves {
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
					var below [sides]int
					for i, s := range p.shelves {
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

// Old messages that one side refuses are not fetched again when the refusals expire, also while a retention
// deletes the oldest. They are when that side reconsiders or restarts.
func TestOldRefusalsRest(t *testing.T) {
	for refuser := range sides {
		for name, wake := range map[string]func(p *pair){
			"reconsiders": func(p *pair) { p.syncers[refuser].Reconsider() },
			"restarts":    func(p *pair) { p.restart(refuser, p.shelves[refuser]) },
		} {
			t.Run(fmt.Sprint(refuser, " ", name), func(t *testing.T) {
				p := newPair(t, shelfOf(0, 50).join(topic), shelfOf(0, 50).join(topic), Options{})
				oldest := 0
				for _, s := range p.syncers {
					s.store.Oldest = func() message.Key { return message.Key{Timestamp: numbered(oldest).GetTimestamp()} }
				}
				p.shelves[refuser].refuseFrom(0)
				p.shelves[1-refuser].fill(topic, 100, 110)
				for range 3 {
					p.sync()
				}
				for ; oldest < 5; p.now = p.now.Add(defaults.RefusalTTL) {
					for _, s := range p.shelves {
						s.drop(oldest)
					}
					oldest++
					if r := p.sync(); r.Need+r.Have > 0 {
						t.Errorf("%+v, want no difference found", r)
					}
				}
				if got := len(p.shelves[refuser].accepted()); got != 10 {
					t.Errorf("10 messages were fetched %d times", got)
				}
				p.shelves[refuser].accept = nil
				wake(p)
				p.sync()
				same(t, p.shelves[Began], p.shelves[Answered])
			})
		}
	}
}

// An old message is seen to be held by both, though sessions had stopped comparing old ones.
func TestOldMessageIsCompared(t *testing.T) {
	sa, sb, late := shelfOf(0, 10).join(topic), shelfOf(0, 11).join(topic), numbered(-5)
	var held bool
	sa.refuseFrom(10)
	sa.compared = func(_ context.Context, has func(message.Key) bool) {
		held = has(message.Key{Timestamp: late.GetTimestamp(), Hash: hashOf(late)})
	}
	p := newPair(t, sa, sb, Options{})
	p.sync()
	sa.put(late)
	for i, want := range []bool{false, true} {
		if p.sync(); held != want {
			t.Errorf("session %d: held %v, want %v", i, held, want)
		}
	}
}

// Messages that the store failed on, however often, come soon after it works again.
func TestStoreRecovers(t *testing.T) {
	for failing := range sides {
		p := newPair(t, newShelf().join(topic), newShelf().join(topic), Options{Refusals: 5})
		p.shelves[1-failing].fill(topic, 0, 20)
		p.shelves[failing].accept = func(*message.Envelope) (bool, error) { return false, errDisk }
		for range 2 * maxFailures {
			p.sync()
		}
		p.shelves[failing].accept = nil
		p.now = p.now.Add(minRetryBackoff)
		p.sync()
		same(t, p.shelves[Began], p.shelves[Answered])
	}
}

// Messages that the peer's store could not read, however often, come soon after it works again.
func TestPeerStoreRecovers(t *testing.T) {
	for failing := range sides {
		p := newPair(t, newShelf().join(topic), newShelf().join(topic), Options{Refusals: 5})
		p.shelves[failing].fill(topic, 0, 20).away = errDisk
		for range 2 * maxFailures {
			p.sync()
		}
		p.shelves[failing].away = nil
		p.now = p.now.Add(minRetryBackoff)
		p.sync()
		same(t, p.shelves[Began], p.shelves[Answered])
	}
}
