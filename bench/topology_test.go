package bench

import (
	"reflect"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/bench/internal/topology"
)

func TestSeedDecidesTopology(t *testing.T) {
	t.Parallel()
	graphOf := func(seed uint64) topology.Graph {
		o := DefaultMeshOptions()
		o.Seed = seed
		return o.arms()[0].newTarget(o, NodeOptions{}).(*meshTarget).topology
	}
	if first := graphOf(1); !reflect.DeepEqual(first, graphOf(1)) || reflect.DeepEqual(first, graphOf(2)) {
		t.Errorf("seed 1 gives %v and %v, seed 2 %v", first, graphOf(1), graphOf(2))
	}
}

func TestImpossibleMeshIsRefused(t *testing.T) {
	t.Parallel()
	for want, set := range map[string]func(*Options){
		"--nodes 2: want 3 to 128":               func(o *Options) { o.Nodes = 2 },
		"--nodes 1000000: want 3 to 128":         func(o *Options) { o.Nodes = 1e6 },
		"--degree 1: want at least 2":            func(o *Options) { o.Degree = 1 },
		"--degree 6: each of 6 nodes has only 5": func(o *Options) { o.Nodes = 6 },
		"--nodes 7 with --degree 3":              func(o *Options) { o.Nodes, o.Degree = 7, 3 },
		"--archive disk":                         func(o *Options) { o.Archive = Disk },
		"--light-peers":                          func(o *Options) { o.LightPeers, o.Paths = 1, []string{"zerocopy"} },
	} {
		o := DefaultMeshOptions()
		set(&o)
		if _, err := Run(t.Context(), o); err == nil || strings.Count(err.Error(), want) != 1 {
			t.Errorf("got %v, want %q once", err, want)
		}
	}
}
