package operations

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

const (
	minNodes, maxNodes = 3, 12

	defaultWindow = 20 * time.Second // relaynode's default ArchiveWindow
	shortWindow   = 2 * time.Second  // an ArchiveWindow that a short outage outlasts
	outageTime    = shortWindow + time.Second

	// maxFloodSubscribers limits CPU time: a topic with more subscribers gets no flood (opFlood).
	maxFloodSubscribers = 3
)

// A planGenerator draws a random plan.
type planGenerator struct {
	*rand.Rand
	plan
}

// draw returns the plan of a seed. The subscribers of each topic are connected among themselves,
// and one end of each link begins sync sessions, so that all of a topic's archives can converge.
func draw(seed uint64) plan {
	d := &planGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), plan: plan{seed: seed}}
	d.drawLinks()
	d.drawTopics()
	d.drawArchives()
	d.drawSchedule()
	d.drawSlowLinks()
	d.drawOverload()
	d.drawFailedReads()
	return d.plan
}

func pick[T any](d *planGenerator, from []T) T { return from[d.IntN(len(from))] }

func (d *planGenerator) between(least, most int) int { return least + d.IntN(most-least+1) }

func (d *planGenerator) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *planGenerator) drawLinks() {
	d.shape = pick(d, []string{"line", "star", "mesh"})
	size := min(d.between(minNodes, maxNodes), d.between(minNodes, maxNodes+3)) // small ones are cheaper
	if d.shape == "star" && d.oneIn(4) {
		size = maxNodes
	}
	d.nodes = make([]nodePlan, size)
	join := func(a, b int) {
		if a == b || slices.Contains(neighbours(d.links, a), b) {
			return
		}
		if d.oneIn(3) {
			a, b = b, a
		}
		d.links = append(d.links, link{a, b})
	}
	for n := 1; n < size; n++ {
		switch d.shape {
		case "line":
			join(n, n-1)
		case "star":
			join(n, 0)
		case "mesh":
			join(n, n-1)
			join(n, d.IntN(max(n-1, 1)))
			join(n, d.IntN(n))
		}
	}
}

// drawSlowLinks makes about half of the links slow, in two plans of three. Even the slowest link carries
// a flood before the queued copies expire.
func (d *planGenerator) drawSlowLinks() {
	if d.oneIn(3) {
		return
	}
	d.slow = map[link]slowlink.Link{}
	for _, l := range d.links {
		if d.oneIn(2) {
			d.slow[l] = slowlink.Link{Delay: time.Duration(d.between(5, 150)) * time.Millisecond, BitsPerSecond: pick(d, []int{5e6, 20e6, 100e6})}
		}
	}
}

// drawOverload adds an overload to half of the plans that tolerate a low PeerRate. At that rate a flood would take
// too long, and a burst would arrive too late for shortWindow.
func (d *planGenerator) drawOverload() {
	floods := slices.ContainsFunc(d.steps, func(s step) bool { return s.op == opFlood })
	hasShortWindow := slices.ContainsFunc(d.nodes, func(n nodePlan) bool { return n.window == shortWindow })
	if floods || hasShortWindow || d.oneIn(2) {
		return
	}
	d.peerRate = overloadRate
	const topic = 1 // the topic with few subscribers
	b := burst{from: pick(d, d.subscribers(topic)), topic: topic, messages: overloadMessages, size: 100}
	s := step{op: opOverload, node: noNode, during: []burst{b}, probes: d.probes(b.from)}
	d.steps = slices.Insert(d.steps, d.IntN(len(d.steps)), s)
}

// drawFailedReads makes the reads of one SQLite archive fail for a while, in half of the plans.
func (d *planGenerator) drawFailedReads() {
	if d.oneIn(2) {
		return
	}
	n := d.nodeWhere(func(n int) bool { return !d.nodes[n].postgres })
	s := step{
		op: opFailReads, node: n, duration: time.Second + d.faultTime(),
		during: []burst{d.burstTo(n, d.between(20, 80))}, probes: d.probes(n),
	}
	d.steps = slices.Insert(d.steps, d.between(1, len(d.steps)-1), s)
}

// region returns size connected nodes, grown from the two ends of a random link.
func (d *planGenerator) region(size int) []int {
	first := pick(d, d.links)
	nodes := []int{first.from, first.to}
	for len(nodes) < size {
		if n := pick(d, neighbours(d.links, pick(d, nodes))); !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// drawTopics gives topic 0 to most nodes or all, topic 1 to few, and topic 2 to any number.
func (d *planGenerator) drawTopics() {
	all := len(d.nodes)
	sizes := []int{pick(d, []int{all, all, all/2 + 1}), d.between(2, maxFloodSubscribers), d.between(2, all)}
	d.topics = d.between(2, len(sizes))
	for topic, size := range sizes[:d.topics] {
		for _, n := range d.region(size) {
			d.nodes[n].topics = append(d.nodes[n].topics, topic)
		}
	}
	for slices.ContainsFunc(d.nodes, func(n nodePlan) bool { return n.topics == nil }) {
		n := d.IntN(all)
		if theirs := d.nodes[pick(d, neighbours(d.links, n))].topics; d.nodes[n].topics == nil && theirs != nil {
			d.nodes[n].topics = []int{pick(d, theirs)}
		}
	}
}

func (d *planGenerator) drawArchives() {
	for _, n := range d.Perm(len(d.nodes)) {
		d.nodes[n].window = defaultWindow
		d.nodes[n].answersOnly = d.oneIn(2) &&
			!slices.ContainsFunc(neighbours(d.links, n), func(other int) bool { return d.nodes[other].answersOnly })
	}
	for topic := range d.topics {
		d.nodes[pick(d, d.subscribers(topic))].history = d.between(10, 80)
	}
	d.nodes[d.IntN(len(d.nodes))].postgres = d.oneIn(8)
}

func (d *planGenerator) drawSchedule() {
	faults := []func(){d.addRestart, d.addComeback, d.addSilence, d.addPartition, d.addOutage, d.addRestore}
	d.add(step{op: opBurst, node: noNode, during: []burst{d.burst(d.anyNode(), d.between(50, 200))}})
	count := d.between(3, 4)
	flood := d.IntN(3 * count)
	for i := range count {
		if i == flood {
			d.addFlood()
		}
		pick(d, faults)()
	}
	last := step{op: opSettle, node: noNode}
	for topic := range d.topics {
		last.during = append(last.during, burst{from: pick(d, d.subscribers(topic)), topic: topic, messages: 20, size: 100})
	}
	d.add(last)
	for i, s := range d.steps {
		if s.op == opPartition && d.oneIn(3) {
			d.steps[i].op, d.steps[i].node = opSplitRestart, d.anyNode()
		}
	}
}

func (d *planGenerator) add(s step) { d.steps = append(d.steps, s) }

func (d *planGenerator) anyNode() int { return d.IntN(len(d.nodes)) }

// nodeWhere returns a random node that matches, or noNode.
func (d *planGenerator) nodeWhere(matches func(n int) bool) int {
	for _, n := range d.Perm(len(d.nodes)) {
		if matches(n) {
			return n
		}
	}
	return noNode
}

// burst returns a burst of random topic and payload size. If messages <= 50, the size may exceed sqlite.InlineBytes.
func (d *planGenerator) burst(from, messages int) burst {
	b := burst{from: from, topic: pick(d, d.nodes[from].topics), messages: messages, size: pick(d, []int{20, 100, 1500})}
	if messages <= 50 && d.oneIn(4) {
		b.size = 5000
	}
	return b
}

// burstTo returns a burst from another node on a topic of n.
func (d *planGenerator) burstTo(n, messages int) burst {
	b := d.burst(n, messages)
	b.from = d.nodeWhere(func(other int) bool { return other != n && d.subscribes(other, b.topic) })
	return b
}

// probes returns a burst to n and one from n.
func (d *planGenerator) probes(n int) []burst { return []burst{d.burstTo(n, 10), d.burst(n, 10)} }

func (d *planGenerator) faultTime() time.Duration {
	return time.Duration(d.between(2, 20)) * 100 * time.Millisecond
}

func (d *planGenerator) addFlood() {
	for topic := range d.topics {
		if nodes := d.subscribers(topic); len(nodes) <= maxFloodSubscribers {
			b := burst{from: pick(d, nodes), topic: topic, messages: d.between(3000, 4000), size: 500}
			d.add(step{op: opFlood, node: noNode, during: []burst{b}})
			return
		}
	}
}

// addDowntime adds an operation that stops a node and starts it again.
func (d *planGenerator) addDowntime(op operation, n int) {
	d.add(step{
		op: op, node: n, duration: d.faultTime(),
		during: []burst{d.burstTo(n, d.between(20, 80))}, probes: d.probes(n),
	})
}

func (d *planGenerator) addRestart() { d.addDowntime(opRestart, d.anyNode()) }

// addComeback adds a restart whose disconnects the peers do not see. It picks a node that dials, because only such a
// node reconnects before its old connections end.
func (d *planGenerator) addComeback() {
	d.addDowntime(pick(d, []operation{opComeback, opComeback, opComeback, opComebackTimeout}), pick(d, d.links).from)
}

func (d *planGenerator) addSilence() {
	l := pick(d, d.links)
	op := pick(d, []operation{opStall, opStall, opSilence, opSilence, opTimeout})
	d.addLinkFault(op, []link{l}, l)
}

func (d *planGenerator) addPartition() {
	side := d.region(d.between(2, len(d.nodes)-1))
	cut := d.linksWhere(func(l link) bool { return slices.Contains(side, l.from) != slices.Contains(side, l.to) })
	d.addLinkFault(opPartition, cut, pick(d, cut))
}

// addLinkFault adds a fault on links. Both ends of l publish during and after it.
func (d *planGenerator) addLinkFault(op operation, links []link, l link) {
	d.add(step{
		op: op, node: noNode, links: links, duration: d.faultTime(),
		during: []burst{d.burst(l.from, d.between(20, 80)), d.burst(l.to, d.between(20, 80))},
		probes: []burst{d.burst(l.from, 10), d.burst(l.to, 10)},
	})
}

// addOutage adds a database outage. Its burst overfills the archive's queue, so some messages must wait for room.
func (d *planGenerator) addOutage() {
	n, op := d.nodeWhere(func(n int) bool { return d.nodes[n].postgres }), opPostgres
	if n == noNode {
		n, op = d.anyNode(), pick(d, []operation{opFailInserts, opBlock, opFail})
	}
	if !d.oneIn(4) {
		d.nodes[n].window = shortWindow
	}
	d.add(step{
		op: op, node: n, duration: outageTime,
		during: []burst{d.burstTo(n, d.between(300, 350))}, probes: d.probes(n),
	})
}

// addRestore adds a restore or a wipe. It prefers an answersOnly node, whose peers must detect the loss themselves.
// It usually lets the archives converge first, so that the peers believe that the node lacks nothing.
func (d *planGenerator) addRestore() {
	n := d.nodeWhere(func(n int) bool { return d.nodes[n].answersOnly && !d.nodes[n].postgres })
	if n == noNode || d.oneIn(3) {
		n = d.nodeWhere(func(n int) bool { return !d.nodes[n].postgres })
	}
	op := pick(d, []operation{opRestore, opWipe})
	if op == opRestore {
		backup := step{op: opBackup, node: n, during: []burst{d.burstTo(n, 20)}}
		d.steps = slices.Insert(d.steps, d.IntN(len(d.steps)+1), backup)
	}
	if !d.oneIn(4) {
		d.add(step{op: opSettle, node: noNode})
	}
	d.addDowntime(op, n)
	if op == opWipe {
		d.steps[len(d.steps)-1].unshared = burst{from: n, topic: d.nodes[n].topics[0], messages: 5, size: 100}
	}
}
