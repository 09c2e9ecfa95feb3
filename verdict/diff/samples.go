package diff

import (
	"fmt"
	"maps"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// values returns the value of metric in each run of p.
func (c *comparison) values(p evidence.Pair, metric string) runValues {
	return runValues{
		c.Before.Values(p.Series, metric, verdict.Where{}),
		c.After.Values(p.Series, metric, verdict.Where{}),
	}
}

// compareEffects compares verdict.Effects, the number of database rows that a delivery benchmark committed per message.
// A change in either direction is a problem, because it means lost or duplicated rows. compareEffects returns the
// number of series in which the metric is unchanged.
func (c *comparison) compareEffects() (equal int) {
	for _, p := range c.Pairs {
		effects := c.values(p, verdict.Effects)
		if !effects.hasBothSides() {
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

// unjudgedMetrics names the sampled metrics that were not checked: those that are neither in times nor in compared.
// Each name is followed by the metric's largest change for the worse or, if there is none, for the better. That change
// is not taken from series that report a number of messages, such as those of msgpath bench, whose own report shows all
// metrics.
func (c *comparison) unjudgedMetrics(times []Time, compared []string) []string {
	judged := make(map[verdict.Series]string)
	for _, t := range times {
		judged[t.Series] = t.Metric
	}
	texts := make(map[string]string)
	largest := make(map[string]Time)
	isWorse := func(t Time) bool { return t.After > t.Before != c.After.HigherIsBetter(t.Metric) }
	for _, p := range c.Pairs {
		hasMessageCount := p.After[0].Messages > 0
		if hasMessageCount && evidence.FormatOf(p.Before[0]).IsLock() {
			continue
		}
		for _, metric := range slices.Concat(evidence.Sampled(c.Before, p.Series), evidence.Sampled(c.After, p.Series)) {
			if metric == judged[p.Series] || slices.Contains(compared, metric) {
				continue
			}
			if texts[metric] == "" {
				texts[metric] = metric
			}
			if v := c.values(p, metric); !hasMessageCount && v.hasBothSides() {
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
