package operations

import (
	"reflect"
	"slices"
	"testing"
)

const seedCount = 200

func TestSeedDecidesPlan(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(seedCount) {
		p := draw(seed)
		if again := draw(seed); !reflect.DeepEqual(p, again) {
			t.Fatalf("seed %d gave\n%v\nand\n%v", seed, p, again)
		}
		seen[p.String()] = true
	}
	if len(seen) != seedCount {
		t.Errorf("%d seeds gave %d plans", seedCount, len(seen))
	}
}

// The checks that TestOperations makes of a cluster are only sound for plans with these properties.
func TestPlansCanConverge(t *testing.T) {
	for seed := range uint64(10 * seedCount) {
		p := draw(seed)
		require := func(holds bool, what string) {
			if !holds {
				t.Fatalf("seed %d: want %s:\n%v", seed, what, p)
			}
		}
		require(minNodes <= len(p.nodes) && len(p.nodes) <= maxNodes, "3 to 12 nodes")
		for topic := range p.topics {
			nodes := p.subscribers(topic)
			require(len(nodes) > 1 && len(p.hops(p.links, nodes[0], topic)) == len(nodes), "connected subscribers")
		}
		for _, l := range p.links {
			require(!p.nodes[l.from].answersOnly || !p.nodes[l.to].answersOnly, "an end of each link that begins sessions")
		}
		backedUp := map[int]bool{}
		for _, s := range p.steps {
			for _, b := range slices.Concat(s.during, s.probes) {
				require(p.subscribes(b.from, b.topic), "publishers that subscribe")
				require(s.op == opOverload || s.op == opFlood == (b.messages > queueLength), "only floods and overloads longer than the queues")
			}
			for _, b := range s.during {
				require(b.from != s.node || s.op == opSplitRestart, "no burst from a node that is down")
			}
			backedUp[s.node] = backedUp[s.node] || s.op == opBackup
			require(s.op != opRestore || backedUp[s.node], "a backup before its restore")
		}
		require(p.steps[len(p.steps)-1].op == opSettle, "a comparison at the end")
	}
}

// countKinds counts the shapes and operations in the plans of seeds.
func countKinds(seeds []uint64) tally {
	seen := tally{}
	for _, seed := range seeds {
		p := draw(seed)
		seen[p.shape]++
		if p.shape == "star" && len(p.subscribers(0)) == maxNodes {
			seen["full star"]++
		}
		for _, s := range p.steps {
			seen[string(s.op)]++
		}
	}
	return seen
}

func TestSeedsCoverAllShapesAndOperations(t *testing.T) {
	var seeds []uint64
	for seed := range uint64(seedCount) {
		seeds = append(seeds, 1+seed)
	}
	seen := countKinds(seeds)
	for _, kind := range append([]operation{"line", "star", "mesh", "full star"}, operations...) {
		if n := seen[string(kind)]; n < 5 {
			t.Errorf("%d seeds have %q %d times, want 5 or more", seedCount, kind, n)
		}
	}
}

// A change to draw gives regularSeeds different plans, which may no longer cover these faults.
func TestRegularSeedsCoverTheMainFaults(t *testing.T) {
	seen := countKinds(regularSeeds)
	for _, kind := range []operation{"line", "mesh", "full star", opFlood, opOverload, opTimeout, opRestart, opComeback, opSilence, opSplitRestart, opBlock, opFailInserts, opFailReads, opPostgres, opRestore, opWipe} {
		if seen[string(kind)] == 0 {
			t.Errorf("seeds %v have no %q: choose others", regularSeeds, kind)
		}
	}
}

func TestHops(t *testing.T) {
	p := plan{
		nodes: []nodePlan{{topics: []int{0, 1}}, {topics: []int{0}}, {topics: []int{0, 1}}},
		links: []link{{1, 0}, {1, 2}},
	}
	for _, tt := range []struct {
		name  string
		down  []link
		topic int
		want  map[int]int
	}{
		{"line", nil, 0, map[int]int{0: 0, 1: 1, 2: 2}},
		{"link is down", []link{{1, 2}}, 0, map[int]int{0: 0, 1: 1}},
		{"the middle does not subscribe", nil, 1, map[int]int{0: 0}},
	} {
		if got := p.hops(p.linksExcept(tt.down), 0, tt.topic); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
