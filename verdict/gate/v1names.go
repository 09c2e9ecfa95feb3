package gate

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/perf/benchunit"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// v1Metrics maps the metric names of version 1 to the current ones.
var v1Metrics = func() map[string]string {
	names := map[string]string{
		"ns/msg": verdict.WallTime, "cpu-ns/msg": verdict.CPUTime, "msg/s": verdict.Rate, "missed": verdict.Missed,
		"p50-ns/msg": verdict.MessageTime + " p50", "p99-ns/msg": verdict.MessageTime + " p99",
		"latency-p50-ns": verdict.Latency + " p50", "latency-p99-ns": verdict.Latency + " p99",
		"B/msg": verdict.Allocated, "allocs/msg": verdict.Allocations, "unexplained-B/msg": verdict.Unexplained,
		"peak-heap-B": verdict.PeakHeap, "live-heap-B": verdict.LiveHeap,
		"ns/op": "time/op", "B/op": "allocated bytes/op", "allocs/op": "allocations/op", "MB/s": "bytes/s",
	}
	counted := strings.NewReplacer("-B", " bytes", "id-hashes", "id hashes")
	for _, old := range strings.Fields("decodes hashes id-hashes encodes copies decoded-B hashed-B id-hashed-B encoded-B copied-B") {
		names[old+"/msg"] = counted.Replace(old) + "/msg"
		names[old+"/op"] = names[old+"/msg"]
	}
	for old, metric := range map[string]string{
		"intended": verdict.IntendedTime, "sent": verdict.SentTime, "intended-commit": verdict.IntendedCommit, "sent-commit": verdict.SentCommit,
	} {
		for quantile, at := range map[string]string{"p50": "p50", "p90": "p90", "p99": "p99", "p999": "p99.9", "max": "p100"} {
			names[old+"-"+quantile+"-ns"] = metric + " " + at
		}
	}
	return names
}()

// Metrics of version 1 have their unit in their name.
var (
	v1InBytes = regexp.MustCompile(`\bB(/|$)`)
	v1InNanos = regexp.MustCompile(`\bns(/|$)`)
)

// v1Memory are the metrics of memory. Any other metric that is not a count is a time.
var v1Memory = []string{"B/msg", "allocs/msg", "unexplained-B/msg", "peak-heap-B", "live-heap-B", "B/op", "allocs/op"}

// The conditions that counted bytes, memory and times depend on.
var (
	v1BytesConditions  = []string{"profile", "seed", "messages", "hash"}
	v1MemoryConditions = slices.Concat(v1BytesConditions, []string{"window", "archive", "cold", "go", "goarch", "gomaxprocs", "tags", "counting", "gogc", "gomemlimit"})
	v1TimeConditions   = slices.Concat(v1MemoryConditions, []string{"cpu", "goos"})
)

// v1Metric returns the current name of a metric, and the factor that converts its values to
// base units.
func v1Metric(old string) (metric string, scale float64) {
	scale, tidied := benchunit.Tidy(1, old)
	return cmp.Or(v1Metrics[old], tidied), scale
}

// v1MetricsOf returns the old names of the metrics that a pattern selects in a series.
func v1MetricsOf(x *verdict.Index, series verdict.Series, pattern string) []string {
	if !strings.ContainsAny(pattern, `*?[\`) {
		return []string{pattern}
	}
	goTest := isGoTest(x, series)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(v1Metrics)), func(old string) bool {
		return goTest != (strings.HasSuffix(old, "/op") || old == "MB/s")
	})
	if goTest {
		known := slices.Collect(maps.Values(v1Metrics))
		for _, custom := range evidence.Sampled(x, series) {
			if !slices.Contains(known, custom) {
				names = append(names, strings.Replace(custom, "sec/", "ns/", 1))
			}
		}
	}
	return v1Select(pattern, names)
}

// isGoTest reports whether a series comes from go test -bench.
func isGoTest(x *verdict.Index, series verdict.Series) bool {
	return len(x.Values(series, "time/op", verdict.Where{})) > 0
}

// v1Condition returns a setting or a part of the environment.
func v1Condition(x *verdict.Index, name string) string {
	if name == "counting" {
		return strconv.FormatBool(slices.ContainsFunc(x.Runs, func(r verdict.Run) bool { return len(r.Counted) > 0 }))
	}
	return x.Condition(name)
}

// v1Glob is path.Match, except that a slash is an ordinary character.
func v1Glob(pattern, name string) (bool, error) {
	return path.Match(strings.ReplaceAll(pattern, "/", "\x00"), strings.ReplaceAll(name, "/", "\x00"))
}

func v1Match(pattern, name string) bool {
	ok, _ := v1Glob(pattern, name) // Parse has checked the pattern
	return ok
}

func v1Select(pattern string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "" || name == "-" || !v1Match(pattern, name) })
}

// selects reports whether a rule is about a series. Version 1 names light clients in the
// scenario, as in macro_filter5, and not in the path.
func (rule *v1Rule) selects(x *verdict.Index, series verdict.Series) bool {
	if plain, light := strings.CutSuffix(series.Path, verdict.LightSuffix); light {
		series = verdict.Series{Scenario: series.Scenario + "_filter" + x.Settings["light peers"], Path: plain}
	}
	return v1Match(rule.scenario, series.Scenario) && v1Match(rule.path, series.Path)
}

func (rule *v1Rule) String() string {
	site := rule.site
	if rule.except != nil {
		site = "other sites"
	}
	words := []string{rule.scenario, rule.path, rule.node, site, rule.metric}
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " ")
}
