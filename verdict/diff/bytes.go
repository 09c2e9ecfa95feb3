package diff

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// Tolerances for bytes that are not exact.
const (
	csvRounding      = 5000  // bytes per run: the MB columns have two decimals
	foreignTolerance = 0.001 // another implementation encodes a message with a few bytes more or less
	goTestTolerance  = 0.02  // go test averages over a different number of iterations each time
	mixTolerance     = 3     // messages of mean size by which a run can miss the mix of its profile
)

// otherWorkload says why the bytes of a pair cannot be compared, or returns "".
func (c *comparison) otherWorkload(p *pair) string {
	was, is := c.Before.Settings, c.After.Settings
	fold := func(text string) string { return strings.ToLower(strings.ReplaceAll(text, " ", "")) }
	differs := func(name string) bool { return was[name] != "" && is[name] != "" && fold(was[name]) != fold(is[name]) }
	// A lock names its profile only as a part of the workload.
	lacks := func(a, b map[string]string) bool {
		return a["workload"] != "" && a["profile"] == "" && b["workload"] == "" && !strings.Contains(fold(a["workload"]), fold(b["profile"]))
	}
	if differs("workload") || differs("profile") || lacks(was, is) || lacks(is, was) {
		return fmt.Sprintf("the workload was %s, and is %s", cmp.Or(was["workload"], was["profile"]), cmp.Or(is["workload"], is["profile"]))
	}
	if size := c.values(p, verdict.MessageSize); size.known() && math.Abs(verdict.Median(size[1])/verdict.Median(size[0])-1) > 0.01 {
		return "the traced messages differ in size"
	}
	return ""
}

// exactBytes reports whether both sides have the bytes of the same messages at each place.
func (c *comparison) exactBytes(p *pair) bool {
	lacksBytes := func(f verdict.Fact) bool { return f.Count > 0 && f.Bytes == 0 }
	sampled := func(s verdict.Sample) bool { return verdict.IsExact(s.Metric) }
	for _, side := range []*verdict.Record{c.Before.Of(p.Series), c.After.Of(p.Series)} {
		if slices.ContainsFunc(side.Facts, lacksBytes) || slices.ContainsFunc(side.Samples, sampled) {
			return false
		}
	}
	return !p.Totals && !p.traced && !c.roundedLock(p, 0) && !c.roundedLock(p, 1) && c.Before.Settings["workload"] == c.After.Settings["workload"]
}

// roundedLock reports whether a side is the lock of go test output or of a CSV.
func (c *comparison) roundedLock(p *pair, side int) bool {
	run, settings := p.Before[0], c.Before.Settings
	if side == 1 {
		run, settings = p.After[0], c.After.Settings
	}
	return p.Formats[side] == evidence.Lock && evidence.DetailOf(run) != evidence.ByNode && settings["workload"] == ""
}

// bytesByPlace returns the bytes of an event in each run: at each call site if both sides know
// that, else in total.
func (c *comparison) bytesByPlace(p *pair, event string, total sides) map[verdict.Place]sides {
	all := make(map[verdict.Place]sides)
	for place, at := range c.amountsOf(p) {
		if place.Event == event && place.Site != "-" && !p.traced {
			all[place] = at.bytes
		}
	}
	if len(all) == 0 {
		all[verdict.Place{Series: p.Series, Node: "-", Site: "-", Event: event}] = total
	}
	return all
}

// compareByteTotals compares the bytes of each event where they are not exact. It leaves out
// a change that one of counts, the changed counts of the pair, already explains.
func (c *comparison) compareByteTotals(p *pair, counts []Change) (changes []Change) {
	if why := c.otherWorkload(p); why != "" {
		if len(p.Events) > 0 {
			why = "bytes are not compared: " + why
		}
		c.report(verdict.ExitOK, why, "")
		return nil
	}
	for _, event := range verdict.Events {
		count, metric := evidence.MetricsOf(event)
		bytes := c.values(p, metric)
		if !bytes.known() {
			if len(bytes[1]) > 0 && slices.Max(bytes[1]) > 0 && slices.Contains(p.Events, event) {
				c.report(verdict.ExitOK, "bytes are not compared where the baseline has none", "")
			}
			continue
		}
		for place, bytes := range c.bytesByPlace(p, event, bytes) {
			change := Change{Place: place, Of: len(p.After)}
			change.BytesBefore, change.BytesAfter, change.Runs = bytes.compare(c.byteTolerance(p, slices.Max(bytes[0])))
			rose := change.BytesAfter > change.BytesBefore
			explains := func(other Change) bool {
				return other.Event == event && (place.Site == "-" || other.Place == place) && (other.After > other.Before) == rose
			}
			if change.Runs == 0 || slices.ContainsFunc(counts, explains) || !rose && (len(p.GoneNodes) > 0 || c.goneSites[place.Site]) {
				continue
			}
			if n := c.After.Values(p.Series, count, whereOf(place)); len(n) > 0 {
				change.Before, change.After = slices.Max(n), slices.Max(n)
			}
			changes = append(changes, change)
		}
	}
	return changes
}

func whereOf(place verdict.Place) verdict.Where {
	if place.Site == "-" {
		return verdict.Where{}
	}
	return verdict.Where{Node: place.Node, Site: place.Site}
}

// byteTolerance returns by how much bytes per message may differ without a change of the code.
func (c *comparison) byteTolerance(p *pair, bytes float64) (tolerance float64) {
	if p.traced {
		return p.rounding * slices.Max(append(c.values(p, verdict.MessageSize)[0], bytes))
	}
	if p.Foreign {
		tolerance = foreignTolerance * bytes
	}
	messages := [2]float64{float64(p.Before[0].Messages), float64(p.After[0].Messages)}
	for side, n := range messages {
		if p.Formats[side] == evidence.GoBench && n == 0 {
			return goTestTolerance * bytes
		}
		if c.roundedLock(p, side) { // with the rounding of each role's row
			tolerance += goTestTolerance * bytes
			if p.Formats[1-side] == evidence.CSV {
				tolerance += 2 * csvRounding / messages[1-side]
			}
		}
		if p.Formats[side] == evidence.CSV {
			tolerance += csvRounding / n
		}
		// Profiles are in whole percent, so a multiple of 100 messages has the exact mix.
		if messages[0] != messages[1] && math.Mod(n, 100) != 0 {
			tolerance += mixTolerance * bytes / n
		}
	}
	return tolerance + p.rounding
}
