package trees

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil"
)

const (
	simNodes   = 100
	simDegree  = 6
	publishers = 10 // the first nodes; no fault strikes them
	mostDelay  = 50 * time.Millisecond
	cacheTime  = 4 * time.Second // for which gossipsub answers a Want
)

var simTopics = []string{"a", "b", "c"}

// A conduct is how a node departs from the protocol. All but the honest withhold what they announce.
type conduct int

const (
	honest     conduct = iota
	hung               // does nothing
	withholder         // announces each message as soon as it is published anywhere
	forger             // delivers every other message before anybody, under any publisher's label
	closer             // the same under the true label, which closes all other links; and closes its own
)

// A sim is Routers with a model of gossipsub, on links that keep their order, in virtual time.
type sim struct {
	t      *testing.T
	random *rand.Rand
	now    time.Duration
	events events
	nodes  []*simNode
	sent   []Copy
	copies int
}

type simNode struct {
	*Router
	name    Peer
	conduct conduct
	links   []*simLink
	has     map[string]held
	due     time.Duration // of the latest timer
}

type held struct {
	Copy
	at time.Duration
}

// A simLink is one direction of a connection.
type simLink struct {
	to      *simNode
	back    *simLink
	delay   time.Duration
	free    time.Duration // when the last frame arrives
	changed time.Duration // when it last went up or down
	down    bool
}

type event struct {
	at time.Duration
	n  int
	do func()
}

type events struct {
	list  []event
	added int
}

func (e *events) Len() int      { return len(e.list) }
func (e *events) Swap(i, j int) { e.list[i], e.list[j] = e.list[j], e.list[i] }
func (e *events) Push(x any)    { e.list = append(e.list, x.(event)) }

func (e *events) Less(i, j int) bool {
	a, b := &e.list[i], &e.list[j]
	return a.at < b.at || a.at == b.at && a.n < b.n
}

func (e *events) Pop() (last any) {
	last, e.list = e.list[len(e.list)-1], e.list[:len(e.list)-1]
	return last
}

func (s *sim) at(when time.Duration, do func()) {
	s.events.added++
	heap.Push(&s.events, event{when, s.events.added, do})
}

func (s *sim) run() {
	for s.events.Len() > 0 {
		e := heap.Pop(&s.events).(event)
		s.now = e.at
		e.do()
	}
}

// newSim connects the nodes by random rings.
func newSim(t *testing.T, seed uint64) *sim {
	s := &sim{t: t, random: rand.New(rand.NewPCG(seed, 0))}
	for i := range simNodes {
		s.nodes = append(s.nodes, &simNode{Router: New(maxDelay), name: Peer(strconv.Itoa(i)), has: make(map[string]held)})
	}
	for range simDegree / 2 {
		ring := s.random.Perm(simNodes)
		for i := range ring {
			if a, b := s.nodes[ring[i]], s.nodes[ring[(i+1)%simNodes]]; a.link(b.name) == nil {
				delay := mostDelay - s.upTo(30*time.Millisecond)
				forth, back := &simLink{to: b, delay: delay}, &simLink{to: a, delay: delay}
				forth.back, back.back = back, forth
				a.links, b.links = append(a.links, forth), append(b.links, back)
			}
		}
	}
	return s
}

func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.random.Int64N(int64(d))) }

func (n *simNode) link(to Peer) *simLink {
	if i := slices.IndexFunc(n.links, func(l *simLink) bool { return l.to.name == to }); i >= 0 {
		return n.links[i]
	}
	return nil
}

// carry runs arrive at the far end of a link, up to 2 ms earlier than its delay says.
func (s *sim) carry(l *simLink, arrive func()) {
	sent := s.now
	l.free = max(l.free, sent+l.delay-s.upTo(2*time.Millisecond))
	s.at(l.free, func() {
		if !l.down && l.changed <= sent && l.to.conduct == honest {
			arrive()
			s.arm(l.to)
		}
	})
}

func (s *sim) arm(n *simNode) {
	due := n.Due()
	if due == n.due {
		return
	}
	if n.due = due; due != Never {
		s.at(max(due, s.now), func() {
			if n.due == due && n.conduct == honest {
				s.control(n, n.Tick(s.now))
				s.arm(n)
			}
		})
	}
}

func (s *sim) control(from *simNode, out []Control) {
	for _, c := range out {
		l := from.link(c.To)
		s.carry(l, func() {
			for _, id := range c.IDs {
				m, has := l.to.has[id]
				switch c.Kind {
				case Have:
					if !l.to.Announced(s.now, from.name, id) {
						s.t.Errorf("node %s has no room for an announcement", c.To)
					}
				case Close:
					l.to.Closed(from.name, id)
				case Want:
					if l.to.Asked(from.name, id); has && s.now-m.at < cacheTime {
						s.push(l.back, m.Copy)
					}
				}
			}
		})
	}
}

func (s *sim) push(l *simLink, c Copy) {
	c.From = l.back.to.name
	s.carry(l, func() {
		s.copies++
		s.receive(l.to, c)
	})
}

func (s *sim) receive(n *simNode, c Copy) {
	if _, known := n.has[c.ID]; known {
		s.control(n, n.Duplicate(s.now, c))
		return
	}
	n.Arrived(s.now, c)
	label, out := n.Accepted(s.now, c.ID)
	s.control(n, out)
	c.Label = label
	n.has[c.ID] = held{c, s.now}
	for _, l := range n.links {
		if l.to.name != c.From && !l.down && !n.Withhold(s.now, c.ID, l.to.name) {
			s.control(n, n.Along(s.now, l.to.name))
			s.push(l, c)
		}
	}
	s.arm(n)
}

// publish has the publishers take turns on all topics, and runs until nothing is under way.
func (s *sim) publish(messages int, every time.Duration) {
	for i := range messages {
		s.at(s.now+time.Duration(i)*every, func() {
			number := len(s.sent)
			c := Copy{ID: strconv.Itoa(number), Topic: simTopics[number%len(simTopics)], Label: Label(1 + number%publishers)}
			s.sent = append(s.sent, c)
			s.receive(s.nodes[number%publishers], c)
			for _, n := range s.nodes {
				s.attack(n, c)
			}
		})
	}
	s.run()
}

// attack lets a hostile node use a message at the moment of its publication.
func (s *sim) attack(n *simNode, c Copy) {
	delivers := n.conduct >= forger && s.random.IntN(2) == 0
	for _, l := range n.links {
		if n.conduct == forger {
			c.Label = Label(1 + s.random.IntN(publishers))
		}
		if delivers {
			s.push(l, c)
		} else if n.conduct > hung {
			s.control(n, []Control{{Kind: Have, To: l.to.name, IDs: []string{c.ID}}})
		}
		if n.conduct == closer {
			s.control(n, []Control{{Kind: Close, To: l.to.name, IDs: []string{c.ID}}})
		}
	}
}

// set takes a link down or up. Its ends may notice, as after a disconnect.
func (s *sim) set(l *simLink, down, noticed bool) {
	for _, l := range []*simLink{l, l.back} {
		l.down, l.changed = down, s.now
		if noticed {
			l.to.Remove(l.back.to.name)
		}
	}
}

// check verifies the promise of the package for the messages from first on: over each link that works between
// honest nodes, a message is at one end at most so long after it was at the other.
func (s *sim) check(first int, repair time.Duration) {
	s.t.Helper()
	checked := 0
	for _, c := range s.sent[first:] {
		for _, n := range s.nodes {
			here, has := n.has[c.ID]
			for _, l := range n.links {
				if !has || n.conduct != honest || l.to.conduct != honest || l.down || l.changed > here.at {
					continue
				}
				checked++
				if there, ok := l.to.has[c.ID]; !ok || there.at > here.at+repair+3*l.delay {
					s.t.Fatalf("message %s was at node %s at %v, and at its neighbour %s: %v, at %v", c.ID, n.name, here.at, l.to.name, ok, there.at)
				}
			}
		}
	}
	if checked < (len(s.sent)-first)*simNodes {
		s.t.Fatalf("only %d links were checked", checked)
	}
}

// turn gives some nodes that do not publish another conduct, at random times within a period.
func (s *sim) turn(nodes int, c conduct, within time.Duration) {
	for _, i := range s.random.Perm(simNodes - publishers)[:nodes] {
		s.at(s.now+s.upTo(within), func() { s.nodes[publishers+i].conduct = c })
	}
}

// faults each begin while 3 s of messages are published.
var faults = map[string]func(*sim){
	"none":        func(*sim) {},
	"hung nodes":  func(s *sim) { s.turn(20, hung, 2*time.Second) },
	"withholders": func(s *sim) { s.turn(30, withholder, time.Second) },
	"forgers":     func(s *sim) { s.turn(10, forger, time.Second) },
	"closers":     func(s *sim) { s.turn(10, closer, time.Second) },
	"churn": func(s *sim) {
		for _, i := range s.random.Perm(simNodes - publishers)[:30] {
			n, leaves, noticed := s.nodes[publishers+i], s.now+s.upTo(2*time.Second), s.random.IntN(2) == 0
			for _, l := range n.links {
				s.at(leaves, func() { s.set(l, true, noticed) })
				s.at(leaves+time.Second, func() { s.set(l, false, noticed) })
			}
			s.at(leaves+time.Second/2, func() { n.Router = New(maxDelay) })
		}
	},
	"partition": func(s *sim) {
		heals := s.random.IntN(2) == 0
		for _, n := range s.nodes[:simNodes/2] {
			for _, l := range n.links {
				if !slices.Contains(s.nodes[:simNodes/2], l.to) {
					s.at(s.now+time.Second/2, func() { s.set(l, true, false) })
					s.at(s.now+2*time.Second, func() { s.set(l, !heals, heals) })
				}
			}
		}
	},
}

// TestNetworks: no fault delays a message for longer than promised, and afterwards each node gets one copy again.
func TestNetworks(t *testing.T) {
	for _, name := range []string{"churn", "closers"} {
		t.Run(name, func(t *testing.T) { simulate(t, 1, faults[name]) })
	}
}

func TestManyNetworks(t *testing.T) {
	testutil.Slow(t)
	for name, fault := range faults {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, "/", 2+seed), func(t *testing.T) { simulate(t, 2+seed, fault) })
		}
	}
}

func simulate(t *testing.T, seed uint64, fault func(*sim)) {
	const round = publishers * 3 // one message of each publisher on each topic
	s := newSim(t, seed)
	s.publish(2*round, time.Millisecond) // messages of one label race each other
	s.check(0, 0)

	fault(s)
	s.publish(2*round, 50*time.Millisecond)
	s.check(0, MaxRepair)

	for _, n := range s.nodes {
		n.conduct = min(n.conduct, hung)
	}
	s.publish(3*round, 50*time.Millisecond)
	first, before := len(s.sent), s.copies
	s.publish(round, 50*time.Millisecond)
	s.check(0, MaxRepair)
	deliveries := 0
	for _, n := range s.nodes {
		for _, c := range s.sent[first:] {
			if _, ok := n.has[c.ID]; ok {
				deliveries++
			}
		}
	}
	if copies := float64(s.copies-before) / float64(deliveries); copies > 1.1 {
		t.Errorf("in the end %.2f copies per delivery", copies)
	}
}
