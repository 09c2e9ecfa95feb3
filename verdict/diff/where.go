package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// describePlaces says in which benchmarks, or on which paths (code variants), scenarios and nodes the changes show.
// An example is "on envelope and zerocopy (macro B, micro node)".
func describePlaces(places []Change) string {
	var paths, groups []string
	nodesByPath := make(map[string][]string) // each entry is a scenario and a node
	for _, p := range places {
		if p.benchmark != "" || p.route() != "" {
			continue
		}
		paths = append(paths, p.Path)
		nodesByPath[p.Path] = append(nodesByPath[p.Path], strings.TrimSuffix(p.Scenario+" "+p.Node, " -"))
	}
	if benchmarks := benchmarksOf(places); len(benchmarks) > 0 {
		groups = append(groups, "in "+list(abridge(benchmarks)))
	}
	var order []string
	pathsByNodes := make(map[string][]string) // paths, by their scenarios and nodes
	for _, path := range unique(paths) {
		nodes := abridge(unique(nodesByPath[path]))
		if path == "" {
			groups = append(groups, "in "+list(nodes))
			continue
		}
		key := strings.Join(nodes, ", ")
		order = append(order, key)
		pathsByNodes[key] = append(pathsByNodes[key], path)
	}
	for _, nodes := range unique(order) {
		groups = append(groups, fmt.Sprintf("on %s (%s)", list(abridge(pathsByNodes[nodes])), nodes))
	}
	groups = append(groups, describeRoutes(places)...)
	return strings.Join(abridge(groups), " and ")
}

// benchmarksOf names the benchmarks in which the changes show. Several sub-benchmarks of one function share a
// name, such as "BenchmarkHandle (12 cases)".
func benchmarksOf(places []Change) (names []string) {
	cases := make(map[string]int) // by function
	seen := make(map[verdict.Series]bool)
	for _, p := range places {
		if p.parentBenchmark != "" && !seen[p.Series] {
			seen[p.Series] = true
			cases[p.parentBenchmark]++
		}
	}
	for _, p := range places {
		if n := cases[p.parentBenchmark]; n > 1 {
			names = append(names, fmt.Sprintf("%s (%d cases)", p.parentBenchmark, n))
		} else if p.benchmark != "" {
			names = append(names, p.benchmark)
		}
	}
	return unique(names)
}

// benchmarkOf returns the name of the benchmark of p, with its package if another package has a benchmark of that name.
// It returns "" if p is not a benchmark.
func (c *comparison) benchmarkOf(p evidence.Pair) string { return c.nameOf(p, p.Path) }

// parentBenchmarkOf is like benchmarkOf, but names the function of a sub-benchmark. It returns "" for any other pair.
func (c *comparison) parentBenchmarkOf(p evidence.Pair) string {
	function, _, isCase := strings.Cut(p.Path, "/")
	if !isCase {
		return ""
	}
	return c.nameOf(p, function)
}

// nameOf returns the name that the output uses for the benchmark at path, which is p.Path or the path of its parent
// benchmark. It returns "" if p is not a benchmark.
func (c *comparison) nameOf(p evidence.Pair, path string) string {
	if p.After[0].Unit != verdict.UnitIteration {
		return ""
	}
	name := "Benchmark" + strings.TrimPrefix(path, "Benchmark")
	hasSameName := func(other evidence.Pair) bool {
		return other.Scenario != p.Scenario && (other.Path == path || strings.HasPrefix(other.Path, path+"/"))
	}
	if slices.ContainsFunc(c.Pairs, hasSameName) {
		name += " of " + p.Scenario
	}
	return name
}
