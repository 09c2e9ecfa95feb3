package analysis

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/rule"
)

// estimateMessages returns how many messages a run without a declaration may have had, or 0,
// and marks the work before them as start-up. Most stacks run once per message, so the estimate is
// a count that stacks with many bytes share: of several, the smallest, because the others are loops.
func estimateMessages(chains []Chain) int {
	frequent := slices.DeleteFunc(loopsOf(chains), func(l loop) bool { return !rule.MayRunPerMessage(l.count) })
	for _, prefer := range []func(loop) bool{
		func(l loop) bool { return !l.isCopy() },
		func(l loop) bool { return !l.chains[0].Library },
		func(l loop) bool { return !l.isCopy() || l.chains[0].isDirect() },
	} {
		if slices.ContainsFunc(frequent, prefer) {
			frequent = slices.DeleteFunc(frequent, func(l loop) bool { return !prefer(l) })
		}
	}
	slices.SortStableFunc(frequent, func(a, b loop) int { return cmp.Compare(a.count, b.count) })
	type cluster struct {
		least, count, bytes float64
		first               uint64
	}
	var clusters []cluster
	heaviest := 0.0
	for _, l := range frequent {
		if n := len(clusters); n == 0 || !rule.RunEquallyOften(clusters[n-1].least, l.count) {
			clusters = append(clusters, cluster{least: l.count, first: math.MaxUint64})
		}
		c := &clusters[len(clusters)-1]
		c.count, c.bytes, c.first = l.count, c.bytes+l.bytes, min(c.first, l.chains[0].first)
		heaviest = max(heaviest, c.bytes)
	}
	at := slices.IndexFunc(clusters, func(c cluster) bool { return rule.CarriesMessages(c.bytes, heaviest) })
	if at < 0 {
		return 0
	}
	for i, c := range chains {
		chains[i].Startup = c.last < clusters[at].first || rule.IsOccasional(c.Count, clusters[at].count)
	}
	return int(min(clusters[at].count, math.MaxInt32))
}

// suggestPer returns up to three functions for --per: those under which most bytes are
// processed, and of equal ones the innermost.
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
			if f.Own && !f.literal && !runsOnce && !seen[name] {
				seen[name], scores[name] = true, score{scores[name].bytes + c.Bytes, max(scores[name].depth, len(c.Frames)-i)}
			}
		}
	}
	names := slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
		return cmp.Or(cmp.Compare(scores[b].bytes, scores[a].bytes), cmp.Compare(scores[b].depth, scores[a].depth), cmp.Compare(a, b))
	})
	return names[:min(3, len(names))]
}
