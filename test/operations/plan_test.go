package operations

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// A plan is a topology and a schedule. Nodes and topics are known by their indexes.
type plan struct {
	seed   uint64
	shape  string // line, star or mesh
	topics int
	nodes  []nodePlan
	links  []link
	slow   map[link]slowlink.Link // delay and bandwidth; other links are plain loopback
	steps  []step

	peerRate int // PeerRate of all nodes; 0 means the default
}

type nodePlan struct {
	topics      []int
	answersOnly bool          // begins no sync session
	postgres    bool          // the archive is on a server of its own, not in a file
	window      time.Duration // node.Options.ArchiveWindow
	history     int           // number of old messages per topic in the initial archive; see historyAge
}

// A link is a configured peer: from dials to.
type link struct{ from, to int }

func (l link) String() string { return fmt.Sprintf("n%d>n%d", l.from, l.to) }

func (l link) touches(n int) bool { return l.from == n || l.to == n }

// An operation is the kind of a step. opSettle waits until the archives have converged. A comeback is a restart
// in which the peers do not see the old connections close.
type operation string

const (
	opBurst           operation = "burst"
	opFlood           operation = "burst beyond the queues"
	opOverload        operation = "overload of Publish"
	opSettle          operation = "settle"
	opRestart         operation = "restart"
	opComeback        operation = "comeback, old connections reset"
	opComebackTimeout operation = "comeback, old connections time out"
	opStall           operation = "silent connection that resumes"
	opSilence         operation = "silent connection that is reset"
	opTimeout         operation = "silent connection that times out"
	opPartition       operation = "partition"
	opSplitRestart    operation = "partition with a restart"
	opBlock           operation = "database outage, calls block"
	opFail            operation = "database outage, calls fail"
	opFailInserts     operation = "database outage, only inserts fail"
	opFailReads       operation = "reads of the disk fail"
	opPostgres        operation = "database outage, PostgreSQL stops"
	opBackup          operation = "backup"
	opRestore         operation = "restore from the backup"
	opWipe            operation = "restore onto an empty file"
)

var operations = []operation{
	opBurst, opFlood, opOverload, opSettle, opRestart, opComeback, opComebackTimeout, opStall, opSilence, opTimeout,
	opPartition, opSplitRestart, opBlock, opFail, opFailInserts, opFailReads, opPostgres, opBackup, opRestore, opWipe,
}

// isSimulatedOutage reports whether op needs an unreliableArchive.
func (op operation) isSimulatedOutage() bool {
	return op == opBlock || op == opFail || op == opFailInserts
}

// A step is one operation. It is over, and its fault healed, before the next one begins.
type step struct {
	op       operation
	node     int           // the affected node, or noNode
	links    []link        // the affected links
	duration time.Duration // the fault lasts at least this long
	during   []burst       // published during the operation
	probes   []burst       // published after the operation, to check gossip

	unshared burst // for opWipe: published by the node after its connections have died
}

const noNode = -1

// A burst is a number of messages that one node publishes.
type burst struct{ from, topic, messages, size int }

func (b burst) String() string {
	return fmt.Sprintf("%d x %d B from n%d on %s", b.messages, b.size, b.from, topicName(b.topic))
}

func topicName(topic int) string { return fmt.Sprint("/waku/2/rs/0/", topic) }

func (s step) String() string {
	text := string(s.op)
	if s.node != noNode {
		text += fmt.Sprintf(": n%d", s.node)
	}
	if s.links != nil {
		text += fmt.Sprintf(": %v", s.links)
	}
	if s.duration > 0 {
		text += fmt.Sprintf(" for %v", s.duration)
	}
	if s.unshared.messages > 0 {
		text += fmt.Sprintf("; first, unheard, %v", s.unshared)
	}
	for _, b := range s.during {
		text += fmt.Sprintf("; %v", b)
	}
	for _, b := range s.probes {
		text += fmt.Sprintf("; then %v", b)
	}
	return text
}

func (p plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "topology: %s of %d nodes, dialing %v\n", p.shape, len(p.nodes), p.links)
	for _, l := range p.links {
		if slow, ok := p.slow[l]; ok {
			fmt.Fprintf(&b, "  %v: delay %v, %d Mbit/s\n", l, slow.Delay, slow.BitsPerSecond/1e6)
		}
	}
	for i, n := range p.nodes {
		fmt.Fprintf(&b, "  n%d: topics %v, window %v", i, n.topics, n.window)
		if n.answersOnly {
			b.WriteString(", only answers sync")
		}
		if n.postgres {
			b.WriteString(", PostgreSQL")
		}
		if n.history > 0 {
			fmt.Fprintf(&b, ", %d old messages a topic", n.history)
		}
		b.WriteString("\n")
	}
	b.WriteString("schedule:\n")
	for i, s := range p.steps {
		fmt.Fprintf(&b, "  %d. %v\n", i+1, s)
	}
	return b.String()
}

func (p plan) subscribes(n, topic int) bool { return slices.Contains(p.nodes[n].topics, topic) }

func (p plan) subscribers(topic int) (nodes []int) {
	for n := range p.nodes {
		if p.subscribes(n, topic) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// sharedTopics returns the topics that both ends of l subscribe to.
func (p plan) sharedTopics(l link) []int {
	return slices.DeleteFunc(slices.Clone(p.nodes[l.from].topics), func(t int) bool { return !p.subscribes(l.to, t) })
}

func (p plan) linksWhere(matches func(link) bool) []link {
	return slices.DeleteFunc(slices.Clone(p.links), func(l link) bool { return !matches(l) })
}

func (p plan) linksOf(n int) []link { return p.linksWhere(func(l link) bool { return l.touches(n) }) }

func (p plan) linksExcept(down []link) []link {
	return p.linksWhere(func(l link) bool { return !slices.Contains(down, l) })
}

func neighbours(links []link, n int) (nodes []int) {
	for _, l := range links {
		if l.touches(n) {
			nodes = append(nodes, l.from+l.to-n)
		}
	}
	return nodes
}

// hops returns the distance to each node that a message on topic can reach over links, starting at from.
// Only subscribers forward messages.
func (p plan) hops(links []link, from, topic int) map[int]int {
	hops := map[int]int{from: 0}
	for queue := []int{from}; len(queue) > 0; queue = queue[1:] {
		for _, n := range neighbours(links, queue[0]) {
			if _, seen := hops[n]; !seen && p.subscribes(n, topic) {
				hops[n] = hops[queue[0]] + 1
				queue = append(queue, n)
			}
		}
	}
	return hops
}
