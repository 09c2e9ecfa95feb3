package diff

import (
	"fmt"
	"strings"
)

// where names places by path: "on envelope and zerocopy (macro B, micro node)".
func where(places []Change) string {
	var paths, groups, benchmarks []string
	at := make(map[string][]string) // scenarios and nodes of each path
	for _, p := range places {
		if p.benchmark != "" {
			benchmarks = append(benchmarks, p.benchmark)
			continue
		}
		paths = append(paths, p.Path)
		at[p.Path] = append(at[p.Path], strings.TrimSuffix(p.Scenario+" "+p.Node, " -"))
	}
	if len(benchmarks) > 0 {
		groups = append(groups, "in "+list(abridge(unique(benchmarks))))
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
