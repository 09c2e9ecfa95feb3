package diff

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// values returns a metric of every run of a pair.
func (c *comparison) values(p *pair, metric string) sides {
	return sides{c.Before.Values(p.Series, metric, verdict.Where{}), c.After.Values(p.Series, metric, verdict.Where{})}
}

// compareEffects compares the exact figure of the delivery benchmarks, for which a change in
// either direction is worse. It returns the number of series in which it is equal.
func (c *comparison) compareEffects() (equal int) {
	for _, p := range c.pairs {
		effects := c.values(p, verdict.Effects)
		if !effects.known() {
			continue
		}
		if before, after, _ := effects.compare(0); before != after {
			c.report(verdict.ExitFailed, fmt.Sprintf("%s went from %v to %v", verdict.Effects, before, after), p.Name())
		} else {
			equal++
		}
	}
	return equal
}

// unjudged names the sampled metrics that have no verdict among times. Outside the
// message-path benchmarks, whose report shows them all, it adds the largest change of each.
func (c *comparison) unjudged(times []Time) []string {
	judged := make(map[verdict.Series]string)
	for _, t := range times {
		judged[t.Series] = t.Metric
	}
	texts, largest := make(map[string]string), make(map[string]float64)
	for _, p := range c.pairs {
		ours := p.After[0].Messages > 0
		if ours && p.Formats[0] == evidence.Lock {
			continue
		}
		for _, metric := range slices.Concat(evidence.Sampled(c.Before, p.Series), evidence.Sampled(c.After, p.Series)) {
			if metric == judged[p.Series] {
				continue
			}
			if texts[metric] == "" {
				texts[metric] = metric
			}
			if v := c.values(p, metric); !ours && v.known() {
				before, after := verdict.Median(v[0]), verdict.Median(v[1])
				if change := math.Abs(after/before - 1); change > largest[metric] {
					largest[metric] = change
					texts[metric] = fmt.Sprintf("%s (%s to %s in %s)", metric, verdict.FormatValue(metric, before), verdict.FormatValue(metric, after), p.Name())
				}
			}
		}
	}
	return slices.Sorted(maps.Values(texts))
}
