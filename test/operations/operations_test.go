package operations

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/leaktest"
)

func TestMain(m *testing.M) {
	hideListeners()
	leaktest.Main(m)
}

// regularSeeds run with the slow tests.
var regularSeeds = []uint64{2, 5, 20, 41, 48, 157, treesSeed}

// treesSeed gives a mesh. Its nodes use the routing "trees" unless MSGPATH_OPERATIONS_ROUTING is set.
const treesSeed = 26

func envNumber(t *testing.T, name string, fallback uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 {
		t.Fatalf("%s is %q: want a number from 1 on", name, text)
	}
	return n
}

func routingName(seed uint64) string {
	fallback := "gossipsub"
	if seed == treesSeed {
		fallback = "trees"
	}
	return cmp.Or(os.Getenv("MSGPATH_OPERATIONS_ROUTING"), fallback)
}

func chosenSeeds(t *testing.T) (seeds []uint64) {
	first := envNumber(t, "MSGPATH_OPERATIONS_FIRST", 1)
	for i := range envNumber(t, "MSGPATH_OPERATIONS_SEEDS", 0) {
		seeds = append(seeds, first+i)
	}
	if seeds != nil {
		return seeds
	}
	testutil.Slow(t)
	return regularSeeds
}

func TestOperations(t *testing.T) {
	seeds := chosenSeeds(t)
	// A seed mostly waits, so more of them run at once than t.Parallel would allow.
	slots := make(chan struct{}, envNumber(t, "MSGPATH_OPERATIONS_PARALLEL", 8))
	var (
		running sync.WaitGroup
		mu      sync.Mutex
		total   = tally{}
		passed  int
		failed  []uint64
	)
	for _, seed := range seeds {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			var counted tally
			ok := t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { counted = runPlan(t, draw(seed)) })
			mu.Lock()
			defer mu.Unlock()
			total.add(counted)
			if !ok {
				failed = append(failed, seed)
			} else if counted != nil {
				passed++
			}
		})
	}
	running.Wait()
	slices.Sort(failed)
	t.Logf("%d seeds passed, %d were skipped, %d failed %v\n%v", passed, len(seeds)-passed-len(failed), len(failed), failed, total)
	if passed == 0 {
		t.Error("no seed has passed")
	}
}

func runPlan(t *testing.T, p plan) tally {
	c, err := newCluster(t, p)
	if err != nil {
		t.Fatalf("seed %d: prepare the nodes: %v", p.seed, err)
	}
	err = c.run(t.Context())
	c.journal.noteError(err)
	if err = errors.Join(c.gossipErr, err, c.stopAll()); err != nil {
		t.Error(c.report(err))
	} else {
		t.Logf("%s of %d nodes, %d steps, %v", p.shape, len(p.nodes), len(p.steps), time.Since(c.journal.began).Round(time.Second))
	}
	return c.tally
}
