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
	simNodes     = 100
	simDegree    = 6
	publishers   = 10 // the first 10 nodes publish, and never hang, leave or turn hostile
	maxLinkDelay = 50 * time.Millisecond
	cacheTTL     = 4 * time.Second // how long gossipsub keeps a message to answer an IWANT
)

var simTopics = []string{"a", "b", "c"}

// A behaviour is how a node treats the protocol. Only honest nodes answer requests for what they announce.
type behaviour int

const (
	honest     behaviour = iota
	hung                 // does nothing
	withholder           // announces each message as soon as it is published anywhere
	forger               // is first to deliver half of the messages, but labels them as a random publisher's
	closer               // like forger with the true label, so neighbours close their other links; also sends Close
)

// A sim is a network of Routers in virtual time, with a model of gossipsub and links that deliver in order.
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
	name      Peer
	behaviour behaviour
	links     []*simLink
	has       map[string]received
	due       time.Duration // when the most recently set timer fires
}

type received struct {
	Copy
	at time.Duration
}

// A simLink is one direction of a connection.
type simLink struct {
	to          *simNode
	back        *simLink
	delay       time.Duration
	lastArrival time.Duration // when the last frame sent will arrive
	changedAt   time.Duration // when the link last went up or down
	down        bool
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

// newSim returns a network whose links form simDegree/2 random rings through all nodes.
func newSim(t *testing.T, seed uint64) *sim {
	s := &sim{t: t, random: rand.New(rand.NewPCG(seed, 0))}
	for i := range simNodes {
		s.nodes = append(s.nodes, &simNode{Router: New(maxDelay), name: Peer(strconv.Itoa(i)), has: make(map[string]received)})
	}
	for range simDegree / 2 {
		ring := s.random.Perm(simNodes)
		for i := range ring {
			if a, b := s.nodes[ring[i]], s.nodes[ring[(i+1)%simNodes]]; a.link(b.name) == nil {
				delay := maxLinkDelay - s.upTo(30*time.Millisecond)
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

// transmit sends a frame over l, and calls arrive after l.delay, less up to 2 ms of jitter.
func (s *sim) transmit(l *simLink, arrive func()) {
	sent := s.now
	l.lastArrival = max(l.lastArrival, sent+l.delay-s.upTo(2*time.Millisecond))
	s.at(l.lastArrival, func() {
		if !l.down && l.changedAt <= sent && l.to.behaviour == honest {
			arrive()
			s.armTimer(l.to)
		}
	})
}

func (s *sim) armTimer(n *simNode) {
	due := n.NextTick()
	if due == n.due {
		return
	}
	if n.due = due; due != Never {
		s.at(max(due, s.now), func() {
			if n.due == due && n.behaviour == honest {
				s.control(n, n.Tick(s.now))
				s.armTimer(n)
			}
		})
	}
}

func (s *sim) control(from *simNode, out []Control) {
	for _, c := range out {
		l := from.link(c.To)
		s.transmit(l, func() {
			for _, id := range c.IDs {
				m, has := l.to.has[id]
				switch c.Kind {
				case Have:
					if !l.to.ReceivedHave(s.now, from.name, id) {
						s.t.Errorf("node %s has no room for an announcement", c.To)
					}
				case Close:
					l.to.ReceivedClose(from.name, id)
				case Want:
					if l.to.ReceivedWant(from.name, id); has && s.now-m.at < cacheTTL {
						s.push(l.back, m.Copy)
					}
				}
			}
		})
	}
}

func (s *sim) push(l *simLink, c Copy) {
	c.From = l.back.to.name
	s.transmit(l, func() {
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
	n.has[c.ID] = received{c, s.now}
	for _, l := range n.links {
		if l.to.name != c.From && !l.down && !n.Withhold(s.now, c.ID, l.to.name) {
			s.control(n, n.Piggyback(s.now, l.to.name))
			s.push(l, c)
		}
	}
	s.armTimer(n)
}

// publish sends messages, rotating through publishers and topics, and runs the simulation until no event is left.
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

// attack makes n, if it is hostile, deliver or announce c as soon as c is published.
func (s *sim) attack(n *simNode, c Copy) {
	delivers := n.behaviour >= forger && s.random.IntN(2) == 0
	for _, l := range n.links {
		if n.behaviour == forger {
			c.Label = Label(1 + s.random.IntN(publishers))
		}
		if delivers {
			s.push(l, c)
		} else if n.behaviour > hung {
			s.control(n, []Control{{Kind: Have, To: l.to.name, IDs: []string{c.ID}}})
		}
		if n.behaviour == closer {
			s.control(n, []Control{{Kind: Close, To: l.to.name, IDs: []string{c.ID}}})
		}
	}
}

// setLink takes both directions of l down or up. If noticed is set, each Router removes the other, as on a disconnect.
func (s *sim) setLink(l *simLink, down, noticed bool) {
	for _, l := range []*simLink{l, l.back} {
		l.down, l.changedAt = down, s.now
		if noticed {
			l.to.Remove(l.back.to.name)
		}
	}
}

// check verifies the package's latency bound for s.sent[first:]. Once an honest node has a message, each honest
// neighbour on a working link must have it within repairTime plus three link delays.
func (s *sim) check(first int, repairTime time.Duration) {
	s.t.Helper()
	checked := 0
	for _, c := range s.sent[first:] {
		for _, n := range s.nodes {
			here, has := n.has[c.ID]
			for _, l := range n.links {
				if !has || n.behaviour != honest || l.to.behaviour != honest || l.down || l.changedAt > here.at {
					continue
				}
				checked++
				if there, ok := l.to.has[c.ID]; !ok || there.at > here.at+repairTime+3*l.delay {
					s.t.Fatalf("message %s was at node %s at %v, and at its neighbour %s: %v, at %v", c.ID, n.name, here.at, l.to.name, ok, there.at)
				}
			}
		}
	}
	if checked < (len(s.sent)-first)*simNodes {
		s.t.Fatalf("only %d links were checked", checked)
	}
}

// misbehave switches random non-publishing nodes to the behaviour c, at random times within a period.
func (s *sim) misbehave(nodes int, c behaviour, within time.Duration) {
	for _, i := range s.random.Perm(simNodes - publishers)[:nodes] {
		s.at(s.now+s.upTo(within), func() { s.nodes[publishers+i].behaviour = c })
	}
}

// Each of these faults begins during a 3 s period in which messages are published.
var faults = map[string]func(*sim){
	"none":        func(*sim) {},
	"hung nodes":  func(s *sim) { s.misbehave(20, hung, 2*time.Second) },
	"withholders": func(s *sim) { s.misbehave(30, withholder, time.Second) },
	"forgers":     func(s *sim) { s.misbehave(10, forger, time.Second) },
	"closers":     func(s *sim) { s.misbehave(10, closer, time.Second) },
	"churn": func(s *sim) {
		for _, i := range s.random.Perm(simNodes - publishers)[:30] {
			n, leaves, noticed := s.nodes[publishers+i], s.now+s.upTo(2*time.Second), s.random.IntN(2) == 0
			for _, l := range n.links {
				s.at(leaves, func() { s.setLink(l, true, noticed) })
				s.at(leaves+time.Second, func() { s.setLink(l, false, noticed) })
			}
			s.at(leaves+time.Second/2, func() { n.Router = New(maxDelay) })
		}
	},
	"partition": func(s *sim) {
		heals := s.random.IntN(2) == 0
		for _, n := range s.nodes[:simNodes/2] {
			for _, l := range n.links {
				if !slices.Contains(s.nodes[:simNodes/2], l.to) {
					s.at(s.now+time.Second/2, func() { s.setLink(l, true, false) })
					s.at(s.now+2*time.Second, func() { s.setLink(l, !heals, heals) })
				}
			}
		}
	},
}

// No fault delays a message beyond the bound of sim.check. Afterwards each node again gets about one copy per message.
func TestSimulatedNetworksRecoverFromFaults(t *testing.T) {
	for _, name := range []string{"churn", "closers"} {
		t.Run(name, func(t *testing.T) { simulate(t, 1, faults[name]) })
	}
}

func TestManySimulatedNetworks(t *testing.T) {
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
	s.publish(2*round, time.Millisecond) // one publisher's messages race each other
	s.check(0, 0)

	fault(s)
	s.publish(2*round, 50*time.Millisecond)
	s.check(0, MaxRepairDelay)

	for _, n := range s.nodes {
		n.behaviour = min(n.behaviour, hung)
	}
	s.publish(3*round, 50*time.Millisecond)
	first, before := len(s.sent), s.copies
	s.publish(round, 50*time.Millisecond)
	s.check(0, MaxRepairDelay)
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
