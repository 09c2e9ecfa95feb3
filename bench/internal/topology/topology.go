package topology

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A Graph lists the neighbours of each node, in ascending order.
type Graph [][]int

// Check reports why no connected network has so many nodes with so many neighbours each, or
// why they are more than most.
func Check(nodes, degree, most int) error {
	switch {
	case nodes < 3 || nodes > most:
		return fmt.Errorf("--nodes %d: want 3 to %d", nodes, most)
	case degree < 2:
		return fmt.Errorf("--degree %d: want at least 2, or the nodes do not form one network", degree)
	case degree >= nodes:
		return fmt.Errorf("--degree %d: each of %d nodes has only %d others: give a smaller --degree or more --nodes", degree, nodes, nodes-1)
	case nodes*degree%2 != 0:
		return fmt.Errorf("--nodes %d with --degree %d: a connection has two ends, so one of the two numbers must be even", nodes, degree)
	}
	return nil
}

// Line returns nodes in a line, in which no node can receive a message twice.
func Line(nodes int) Graph {
	t := make(Graph, nodes)
	for i := 1; i < nodes; i++ {
		t.link(i-1, i)
	}
	return t
}

// Regular returns a connected random graph in which each node has degree neighbours. It
// depends on its arguments alone, which Check has passed.
//
// It starts with a ring and regular chords, and then exchanges the ends of random pairs of
// chords. That keeps every degree, and the ring keeps the graph connected.
func Regular(nodes, degree int, seed uint64) Graph {
	t := Line(nodes)
	t.link(0, nodes-1)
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
		t.link(c[0], c[1])
	}
	const exchangesPerChord = 20
	random := rand.New(rand.NewPCG(seed, uint64(nodes)))
	for range exchangesPerChord * len(chords) {
		x, y := &chords[random.IntN(len(chords))], &chords[random.IntN(len(chords))]
		side := random.IntN(2)
		a, b, c, d := x[0], x[1], y[side], y[1-side]
		if a == d || c == b || slices.Contains(t[a], d) || slices.Contains(t[c], b) {
			continue
		}
		t.unlink(a, b)
		t.unlink(c, d)
		t.link(a, d)
		t.link(c, b)
		*x, *y = [2]int{a, d}, [2]int{c, b}
	}
	for _, neighbours := range t {
		slices.Sort(neighbours)
	}
	return t
}

func (t Graph) link(a, b int) { t[a], t[b] = append(t[a], b), append(t[b], a) }

func (t Graph) unlink(a, b int) {
	t[a] = slices.DeleteFunc(t[a], func(n int) bool { return n == b })
	t[b] = slices.DeleteFunc(t[b], func(n int) bool { return n == a })
}
