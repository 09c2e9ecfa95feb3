package verdict

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Suffixes of Series.Path that say how the nodes were set up, as in "zerocopy+waku+line".
const (
	// WakuSuffix marks a series whose nodes use Waku's gossipsub message IDs, message hash and mesh parameters.
	WakuSuffix = "+waku"
	// LineSuffix ends the path of a series whose nodes are connected in a line, and so receive no duplicates.
	LineSuffix = "+line"
)

// Values of Sample.Metric in the benchmark scenario "mesh". They are per delivery, which is one message at one node,
// the publisher included. In that scenario CPUTime, Allocated and Allocations are per delivery too.
const (
	CopiesReceived    = "copies received/delivery"
	DeliveryDecodes   = "decodes/delivery"
	DeliveryHashes    = "hashes/delivery"
	DeliveryIDHashes  = "id hashes/delivery"
	AllocatedPayloads = "payloads allocated/delivery" // Allocated, divided by the mean payload size
)

// WireBytes is the metric for the bytes that simulated links have carried, in both directions. Despite its name, it is
// per message in the scenario "macro".
const WireBytes = "wire bytes/delivery"

const (
	siteSeparator     = " at "
	perDeliverySuffix = "/delivery"
)

// AtSite returns the name of the metric for one call site's share of a count per delivery, such as
// "decodes/delivery at relay.validator". A call site at which the event never happened has no sample.
func AtSite(metric, site string) string { return metric + siteSeparator + site }

// CutSite is the inverse of [AtSite]. ok is false if name is not a metric per delivery followed by a site.
func CutSite(name string) (metric, site string, ok bool) {
	metric, site, ok = strings.Cut(name, siteSeparator)
	return metric, site, ok && strings.HasSuffix(metric, perDeliverySuffix)
}

// IsLine reports whether the nodes of s are connected in a line, so that none receives duplicates.
func (s Series) IsLine() bool { return strings.HasSuffix(s.Path, LineSuffix) }

// Line returns the variant of s whose nodes are connected in a line.
func (s Series) Line() Series { return Series{s.Scenario, s.Path + LineSuffix} }

// IsWaku reports whether the nodes of s use Waku's settings; see [WakuSuffix].
func (s Series) IsWaku() bool { return slices.Contains(strings.Split(s.Path, "+")[1:], WakuSuffix[1:]) }

// IsMesh reports whether s has samples per delivery, as the series of the scenario "mesh" do.
func (x *Index) IsMesh(s Series) bool { return len(x.Values(s, CopiesReceived, Where{})) > 0 }

var meshSummaryTable = summaryTable{", per delivery", [][2]string{
	{"received", CopiesReceived},
	{"decodes", DeliveryDecodes},
	{"hashes", DeliveryHashes},
	{"id hashes", DeliveryIDHashes},
	{"CPU time", CPUTime},
	{"allocated", Allocated},
	{"on the wire", WireBytes},
	{"p50", MessageTime + " p50"},
	{"p99", MessageTime + " p99"},
}}

const meshNote = "A delivery is one message at one node, and received counts its copies. p50 and p99 are the latency to the last node."

// deliverySiteTable returns a table of the counts per delivery, with a row for each call site and metric, and a column
// for each mesh series in all. Its first row is the header. Series whose nodes are connected in a line are left out,
// because their counts are exact, and so are stored in Record.Facts and not as samples.
func (x *Index) deliverySiteTable(all []Series) [][]string {
	series := slices.DeleteFunc(slices.Clone(all), func(s Series) bool { return s.IsLine() || !x.IsMesh(s) })
	rows := [][]string{{"site", "per delivery"}}
	sampled := make(map[[2]string]bool)
	for _, s := range series {
		rows[0] = append(rows[0], s.Label())
		for _, sample := range x.Of(s).Samples {
			if metric, site, ok := CutSite(sample.Metric); ok {
				sampled[[2]string{site, metric}] = true
			}
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(sampled), func(a, b [2]string) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) }) {
		row := []string{key[0], strings.TrimSuffix(key[1], perDeliverySuffix)}
		for _, s := range series {
			values := x.Values(s, AtSite(key[1], key[0]), Where{})
			cell := "·"
			if len(values) > 0 { // a run without a sample had no such event, so it counts as 0
				cell = FormatValue(key[1], Median(append(values, make([]float64, len(x.RunsOf(s))-len(values))...)))
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	return rows
}
