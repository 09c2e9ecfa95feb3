package analysis

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/rule"
)

// estimateMessages estimates the number of messages in a run that has neither a benchmark nor --per, or returns 0.
// It also sets Startup of the chains (call stacks) that last ran before the first message, or that ran rarely.
//
// Most call stacks run once per message. So it looks for stacks that ran about equally often and together handled many
// bytes, and returns how often they ran. If several counts qualify, it takes the smallest, because the larger ones come
// from loops.
func estimateMessages(chains []Chain) int {
	frequent := slices.DeleteFunc(groupChains(chains), func(g chainGroup) bool { return !rule.MayRunPerMessage(g.count) })
	// Prefer events other than copies, then events in the user's own code, then copies that this code makes explicitly.
	// Skip a preference that no remaining group meets.
	for _, isPreferred := range []func(chainGroup) bool{
		func(g chainGroup) bool { return !g.isCopy() },
		func(g chainGroup) bool { return !g.chains[0].Library },
		func(g chainGroup) bool { return !g.isCopy() || g.chains[0].isDirectCopy() },
	} {
		if slices.ContainsFunc(frequent, isPreferred) {
			frequent = slices.DeleteFunc(frequent, func(g chainGroup) bool { return !isPreferred(g) })
		}
	}
	slices.SortStableFunc(frequent, func(a, b chainGroup) int { return cmp.Compare(a.count, b.count) })
	// A cluster sums up groups that ran about equally often.
	type cluster struct {
		minCount, count, bytes float64
		firstClock             uint64
	}
	var clusters []cluster
	maxBytes := 0.0
	for _, g := range frequent {
		if n := len(clusters); n == 0 || !rule.RunEquallyOften(clusters[n-1].minCount, g.count) {
			clusters = append(clusters, cluster{minCount: g.count, firstClock: math.MaxUint64})
		}
		c := &clusters[len(clusters)-1]
		c.count = g.count
		c.bytes += g.bytes
		c.firstClock = min(c.firstClock, g.chains[0].firstClock)
		maxBytes = max(maxBytes, c.bytes)
	}
	at := slices.IndexFunc(clusters, func(c cluster) bool { return rule.CarriesMessages(c.bytes, maxBytes) })
	if at < 0 {
		return 0
	}
	for i, c := range chains {
		chains[i].Startup = c.lastClock < clusters[at].firstClock || rule.IsOccasional(c.Count, clusters[at].count)
	}
	return int(min(clusters[at].count, math.MaxInt32))
}

// suggestPer returns up to three functions to suggest for --per: those that process the most bytes, counting their
// callees. Among functions with equal bytes, it prefers the innermost.
func suggestPer(chains []Chain) []string {
	type score struct {
		bytes float64
		depth int
	}
	scores := make(map[string]score)
	for _, c := range chains {
		if c.Startup || c.isCost() {
			continue
		}
		seen := make(map[string]bool)
		for i, f := range c.Frames {
			name := strings.Replace(f.Function, "[...]", "", 1)
			_, local, _ := strings.Cut(name, ".")
			runsOnce := local == "main" || local == "init" || strings.HasPrefix(local, "Test")
			if f.Own && !f.isLiteral && !runsOnce && !seen[name] {
				seen[name] = true
				scores[name] = score{scores[name].bytes + c.Bytes, max(scores[name].depth, len(c.Frames)-i)}
			}
		}
	}
	names := slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
		return cmp.Or(cmp.Compare(scores[b].bytes, scores[a].bytes), cmp.Compare(scores[b].depth, scores[a].depth), cmp.Compare(a, b))
	})
	return names[:min(3, len(names))]
}
