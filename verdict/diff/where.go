package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// where names places by path: "on envelope and zerocopy (macro B, micro node)".
func where(places []Change) string {
	var paths, groups []string
	at := make(map[string][]string) // scenarios and nodes of each path
	for _, p := range places {
		if p.benchmark != "" {
			continue
		}
		paths = append(paths, p.Path)
		at[p.Path] = append(at[p.Path], strings.TrimSuffix(p.Scenario+" "+p.Node, " -"))
	}
	if benchmarks := benchmarksOf(places); len(benchmarks) > 0 {
		groups = append(groups, "in "+list(abridge(benchmarks)))
	}
	var order []string
	alike := make(map[string][]string) // paths, by their scenarios and nodes
	for _, path := range unique(paths) {
		nodes := abridge(unique(at[path]))
		if path == "" {
			groups = append(groups, "in "+list(nodes))
			continue
		}
		key := strings.Join(nodes, ", ")
		order, alike[key] = append(order, key), append(alike[key], path)
	}
	for _, nodes := range unique(order) {
		groups = append(groups, fmt.Sprintf("on %s (%s)", list(abridge(alike[nodes])), nodes))
	}
	return strings.Join(abridge(groups), " and ")
}

// benchmarksOf names the benchmarks of some changes. Several sub-benchmarks of one function share a
// name, as "BenchmarkHandle (12 cases)".
func benchmarksOf(places []Change) (names []string) {
	cases := make(map[string]int) // by function
	seen := make(map[verdict.Series]bool)
	for _, p := range places {
		if p.caseOf != "" && !seen[p.Series] {
			seen[p.Series] = true
			cases[p.caseOf]++
		}
	}
	for _, p := range places {
		if n := cases[p.caseOf]; n > 1 {
			names = append(names, fmt.Sprintf("%s (%d cases)", p.caseOf, n))
		} else if p.benchmark != "" {
			names = append(names, p.benchmark)
		}
	}
	return unique(names)
}

// benchmarkOf names the benchmark of a pair, with its package if another has the same. It returns
// "" for any other program.
func (c *comparison) benchmarkOf(p evidence.Pair) string { return c.nameOf(p, p.Path) }

// caseOf names the function of a sub-benchmark in the same way. It returns "" for any other pair.
func (c *comparison) caseOf(p evidence.Pair) string {
	function, _, isCase := strings.Cut(p.Path, "/")
	if !isCase {
		return ""
	}
	return c.nameOf(p, function)
}

// nameOf names the benchmark at path, which is that of the pair or its parent.
func (c *comparison) nameOf(p evidence.Pair, path string) string {
	if p.After[0].Unit != verdict.UnitIteration {
		return ""
	}
	name := "Benchmark" + strings.TrimPrefix(path, "Benchmark")
	isNamesake := func(other evidence.Pair) bool {
		return other.Scenario != p.Scenario && (other.Path == path || strings.HasPrefix(other.Path, path+"/"))
	}
	if slices.ContainsFunc(c.Pairs, isNamesake) {
		name += " of " + p.Scenario
	}
	return name
}
