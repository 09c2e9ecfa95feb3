package counterstest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/counters"
)

// Tag is the build tag that enables counting in package counters.
const Tag = "msgpathcounters"

// Exact marks t as failed, but lets it continue, unless set has exactly the counts in want.
//
// The keys of want are site names, "package.site". The numbers of events must be equal. A byte count, such as
// HashedBytes, is compared only if it is not 0 in want. Sites that are not in want must have counted nothing.
// Every site in want must have been declared with [counters.NewSite], even if its wanted counts are zero. The
// failure message names the sites whose counts differ, and the source lines that caused their events.
//
// In a build without [Tag], Exact skips the test. To fail the test instead, call [Require].
func Exact(t testing.TB, set counters.Set, want map[string]counters.Counts) {
	t.Helper()
	if !counters.Enabled {
		t.Skipf("counterstest: counts are n/a: this build does not count: go test -tags %s", Tag)
		return
	}
	diff := Diff(counters.Load(set), want, counters.Lines(set))
	for site := range want {
		if _, ok := counters.Find(site); !ok {
			diff += "  " + site + ": no such site is declared\n"
		}
	}
	if diff != "" {
		t.Errorf("counterstest: counts are not what they must be:\n%s", diff)
	}
}

// Require calls t.Fatalf in a build without [Tag]. Call it in at least one test, so that a CI job that
// forgets the tag fails instead of skipping the tests of counts.
func Require(t testing.TB) {
	t.Helper()
	if !counters.Enabled {
		t.Fatalf("counterstest: counts are n/a: this build does not count: go test -tags %s", Tag)
	}
}

// eventKind describes one of the five kinds of events that are counted.
type eventKind struct {
	countUnit, bytesUnit string // such as "decodes" and "decoded-B"
	name                 string // the value of counters.SiteLines.Event
	selectCounts         func(counters.Counts) (events, bytes uint64)
}

var eventKinds = []eventKind{
	{"decodes", "decoded-B", "decode", func(c counters.Counts) (uint64, uint64) { return c.Decodes, c.DecodedBytes }},
	{"hashes", "hashed-B", "hash", func(c counters.Counts) (uint64, uint64) { return c.Hashes, c.HashedBytes }},
	{"id-hashes", "id-hashed-B", "id_hash", func(c counters.Counts) (uint64, uint64) { return c.IDHashes, c.IDHashedBytes }},
	{"encodes", "encoded-B", "encode", func(c counters.Counts) (uint64, uint64) { return c.Encodes, c.EncodedBytes }},
	{"copies", "copied-B", "copy", func(c counters.Counts) (uint64, uint64) { return c.Copies, c.CopiedBytes }},
}

// Diff compares counts by the rules of [Exact]. It returns one line for each difference, by site
// and event in ascending order, and "" if there is none. If lines is not nil, a difference also
// names the source lines that caused the events.
func Diff(got []counters.SiteCounts, want map[string]counters.Counts, lines []counters.SiteLines) string {
	counted := make(map[string]counters.Counts, len(got))
	for _, s := range got {
		counted[s.Site] = counted[s.Site].Add(s.Counts)
	}
	sites := maps.Clone(counted)
	maps.Copy(sites, want)
	var text strings.Builder
	for _, site := range slices.Sorted(maps.Keys(sites)) {
		for _, e := range eventKinds {
			difference := e.difference(counted[site], want[site])
			if difference == "" {
				continue
			}
			for _, l := range lines {
				if l.Site == site && l.Event == e.name {
					difference += ", at " + strings.Join(l.At, ", ")
				}
			}
			fmt.Fprintf(&text, "  %s: %s\n", site, difference)
		}
	}
	return text.String()
}

// difference describes how got differs from want for events of kind e. It returns "" if they match.
func (e eventKind) difference(got, want counters.Counts) string {
	n, bytes := e.selectCounts(got)
	wantN, wantBytes := e.selectCounts(want)
	switch {
	case n != wantN && wantN == 0:
		return fmt.Sprintf("%s %d, want none", e.countUnit, n)
	case n != wantN && n == 0:
		return fmt.Sprintf("%s none, want %d", e.countUnit, wantN)
	case n != wantN:
		return fmt.Sprintf("%s %d, want %d (%+d)", e.countUnit, n, wantN, int64(n-wantN))
	case wantBytes != 0 && bytes != wantBytes:
		return fmt.Sprintf("%s %d, want %d (%s %d)", e.bytesUnit, bytes, wantBytes, e.countUnit, n)
	}
	return ""
}
