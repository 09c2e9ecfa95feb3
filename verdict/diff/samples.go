package diff

import (
	"fmt"
	"maps"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// values returns the value of metric in each run of p.
func (c *comparison) values(p evidence.Pair, metric string) sides {
	return sides{c.Before.Values(p.Series, metric, verdict.Where{}), c.After.Values(p.Series, metric, verdict.Where{})}
}

// compareEffects compares verdict.Effects, an exact metric of the delivery benchmarks for which a change in either
// direction is worse. It returns the number of series in which the metric is unchanged.
func (c *comparison) compareEffects() (equal int) {
	for _, p := range c.Pairs {
		effects := c.values(p, verdict.Effects)
		if !effects.known() {
			continue
		}
		if shift := rule.ShiftOf(effects.before, effects.after, 0); shift.Runs > 0 {
			c.report(outcome.EffectsChanged, fmt.Sprintf("%s went from %v to %v", verdict.Effects, shift.Before, shift.After), p.Name())
		} else {
			equal++
		}
	}
	return equal
}

// unjudgedMetrics names the sampled metrics that are neither in times nor in compared. To each name it adds the
// metric's largest change for the worse or, if there is none, for the better. It takes no such change from the
// message-path benchmarks, whose report shows all metrics.
func (c *comparison) unjudgedMetrics(times []Time, compared []string) []string {
	judged := make(map[verdict.Series]string)
	for _, t := range times {
		judged[t.Series] = t.Metric
	}
	texts := make(map[string]string)
	largest := make(map[string]Time)
	isWorse := func(t Time) bool { return t.After > t.Before != c.After.HigherIsBetter(t.Metric) }
	for _, p := range c.Pairs {
		isMessagePath := p.After[0].Messages > 0
		if isMessagePath && evidence.FormatOf(p.Before[0]).IsLock() {
			continue
		}
		for _, metric := range slices.Concat(evidence.Sampled(c.Before, p.Series), evidence.Sampled(c.After, p.Series)) {
			if metric == judged[p.Series] || slices.Contains(compared, metric) {
				continue
			}
			if texts[metric] == "" {
				texts[metric] = metric
			}
			if v := c.values(p, metric); !isMessagePath && v.known() {
				t := Time{Metric: metric, Before: verdict.Median(v.before), After: verdict.Median(v.after)}
				old, known := largest[metric]
				if t.Before != t.After &&
					(!known || isWorse(t) && !isWorse(old) || isWorse(t) == isWorse(old) && byLargestChange(t, old) < 0) {
					largest[metric] = t
					texts[metric] = fmt.Sprintf("%s (%s to %s in %s)", metric, verdict.FormatValue(metric, t.Before), verdict.FormatValue(metric, t.After), p.Name())
				}
			}
		}
	}
	return slices.Sorted(maps.Values(texts))
}
