package topology

import (
	"slices"
	"testing"
)

func TestEveryTopologyIsRegularAndConnected(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 4, 5, 7, 8, 16, 21} {
		for degree := range nodes {
			if Check(nodes, degree, 128) != nil {
				continue
			}
			graph := Regular(nodes, degree, uint64(degree))
			reached := []int{0}
			for i := 0; i < len(reached); i++ {
				node := reached[i]
				if distinct := slices.Compact(slices.Clone(graph[node])); len(distinct) != degree || len(graph[node]) != degree {
					t.Fatalf("%d nodes, degree %d: node %d has the neighbours %v", nodes, degree, node, graph[node])
				}
				for _, n := range graph[node] {
					if n == node || !slices.Contains(graph[n], node) {
						t.Fatalf("%d nodes, degree %d: the connection from %d to %d is a loop or one-sided", nodes, degree, node, n)
					}
					if !slices.Contains(reached, n) {
						reached = append(reached, n)
					}
				}
			}
			if len(reached) != nodes {
				t.Errorf("%d nodes, degree %d: %d are connected", nodes, degree, len(reached))
			}
		}
	}
}
