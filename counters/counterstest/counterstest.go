package counterstest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/counters"
)

// Tag is the build tag of a build that counts.
const Tag = "msgpathcounters"

// Exact fails t, without ending it, unless set has these counts and no others.
//
// The keys of want are sites, "package.site". The numbers of events must be equal. A number of
// bytes must be equal if want has one that is not 0. Sites that are not in want must have
// counted nothing. Every site in want must be declared, even with zero counts. The failure
// names the sites with other counts, and the source lines that counted there.
//
// A build that does not count skips the test: see [Require].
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

// Require ends t as failed in a build that does not count. One test that calls it keeps a CI
// job from passing without the tag.
func Require(t testing.TB) {
	t.Helper()
	if !counters.Enabled {
		t.Fatalf("counterstest: counts are n/a: this build does not count: go test -tags %s", Tag)
	}
}

// event is one of the five that are counted.
type event struct {
	name, bytes string // units: "decodes", "decoded-B"
	kind        string // as in counters.SiteLines
	of          func(counters.Counts) (events, bytes uint64)
}

var events = []event{
	{"decodes", "decoded-B", "decode", func(c counters.Counts) (uint64, uint64) { return c.Decodes, c.DecodedBytes }},
	{"hashes", "hashed-B", "hash", func(c counters.Counts) (uint64, uint64) { return c.Hashes, c.HashedBytes }},
	{"id-hashes", "id-hashed-B", "id_hash", func(c counters.Counts) (uint64, uint64) { return c.IDHashes, c.IDHashedBytes }},
	{"encodes", "encoded-B", "encode", func(c counters.Counts) (uint64, uint64) { return c.Encodes, c.EncodedBytes }},
	{"copies", "copied-B", "copy", func(c counters.Counts) (uint64, uint64) { return c.Copies, c.CopiedBytes }},
}

// Diff compares counts by the rules of [Exact]. It returns one line for each difference, by site
// and event in ascending order, and "" if there is none. lines may be nil; they add where
// events were counted.
func Diff(got []counters.SiteCounts, want map[string]counters.Counts, lines []counters.SiteLines) string {
	counted := make(map[string]counters.Counts, len(got))
	for _, s := range got {
		counted[s.Site] = counted[s.Site].Add(s.Counts)
	}
	sites := maps.Clone(counted)
	maps.Copy(sites, want)
	var text strings.Builder
	for _, site := range slices.Sorted(maps.Keys(sites)) {
		for _, e := range events {
			difference := e.difference(counted[site], want[site])
			if difference == "" {
				continue
			}
			for _, l := range lines {
				if l.Site == site && l.Event == e.kind {
					difference += ", at " + strings.Join(l.At, ", ")
				}
			}
			fmt.Fprintf(&text, "  %s: %s\n", site, difference)
		}
	}
	return text.String()
}

// difference compares the counts of one event at one site, and returns "" if they are equal.
func (e event) difference(got, want counters.Counts) string {
	n, bytes := e.of(got)
	wantN, wantBytes := e.of(want)
	switch {
	case n != wantN && wantN == 0:
		return fmt.Sprintf("%s %d, want none", e.name, n)
	case n != wantN && n == 0:
		return fmt.Sprintf("%s none, want %d", e.name, wantN)
	case n != wantN:
		return fmt.Sprintf("%s %d, want %d (%+d)", e.name, n, wantN, int64(n-wantN))
	case wantBytes != 0 && bytes != wantBytes:
		return fmt.Sprintf("%s %d, want %d (%s %d)", e.bytes, bytes, wantBytes, e.name, n)
	}
	return ""
}
