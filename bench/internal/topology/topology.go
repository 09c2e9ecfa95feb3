package topology

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A Graph lists the neighbours of each node, in ascending order.
type Graph [][]int

// Check returns an error unless nodes is between 3 and maxNodes, and a connected graph of that size exists in which
// each node has degree neighbours.
func Check(nodes, degree, maxNodes int) error {
	switch {
	case nodes < 3 || nodes > maxNodes:
		return fmt.Errorf("--nodes %d: want 3 to %d", nodes, maxNodes)
	case degree < 2:
		return fmt.Errorf("--degree %d: want at least 2, or the nodes do not form one network", degree)
	case degree >= nodes:
		return fmt.Errorf("--degree %d: each of %d nodes has only %d others: give a smaller --degree or more --nodes", degree, nodes, nodes-1)
	case nodes*degree%2 != 0:
		return fmt.Errorf("--nodes %d with --degree %d: a connection has two ends, so one of the two numbers must be even", nodes, degree)
	}
	return nil
}

// Line returns a graph that connects the nodes in a line, so that no node can receive a message twice.
func Line(nodes int) Graph {
	g := make(Graph, nodes)
	for i := 1; i < nodes; i++ {
		g.link(i-1, i)
	}
	return g
}

// Regular returns a connected random graph in which each node has degree neighbours. The same arguments give the
// same graph. nodes and degree must have passed Check.
//
// Regular starts with a ring and a regular pattern of chords (edges across the ring), and then exchanges the ends of
// random pairs of chords. An exchange keeps every degree, and the ring keeps the graph connected.
func Regular(nodes, degree int, seed uint64) Graph {
	g := Line(nodes)
	g.link(0, nodes-1)
	var chords [][2]int
	for i := range nodes {
		for step := 2; step <= degree/2; step++ {
			chords = append(chords, [2]int{i, (i + step) % nodes})
		}
		if degree%2 == 1 && i < nodes/2 {
			chords = append(chords, [2]int{i, i + nodes/2})
		}
	}
	for _, c := range chords {
		g.link(c[0], c[1])
	}
	const exchangesPerChord = 20
	random := rand.New(rand.NewPCG(seed, uint64(nodes)))
	for range exchangesPerChord * len(chords) {
		// Replace the chords a-b and c-d with a-d and c-b, unless that would link a node to itself or repeat an edge.
		x, y := &chords[random.IntN(len(chords))], &chords[random.IntN(len(chords))]
		end := random.IntN(2)
		a, b := x[0], x[1]
		c, d := y[end], y[1-end]
		if a == d || c == b || slices.Contains(g[a], d) || slices.Contains(g[c], b) {
			continue
		}
		g.unlink(a, b)
		g.unlink(c, d)
		g.link(a, d)
		g.link(c, b)
		*x, *y = [2]int{a, d}, [2]int{c, b}
	}
	for _, neighbours := range g {
		slices.Sort(neighbours)
	}
	return g
}

func (g Graph) link(a, b int) { g[a], g[b] = append(g[a], b), append(g[b], a) }

func (g Graph) unlink(a, b int) {
	g[a] = slices.DeleteFunc(g[a], func(n int) bool { return n == b })
	g[b] = slices.DeleteFunc(g[b], func(n int) bool { return n == a })
}
