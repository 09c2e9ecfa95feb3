package verdict

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDeprecatedRecords(t *testing.T) {
	text, err := os.ReadFile("testdata/schema2.json")
	if err != nil {
		t.Fatal(err)
	}
	result, err := ReadJSON(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ReadRecord("notes.txt", strings.NewReader("no result")); err == nil || !strings.Contains(err.Error(), "notes.txt") {
		t.Errorf("ReadRecord of prose: %v, want an error that names the file", err)
	}
	var summary strings.Builder
	if err := WriteText(&summary, result); err != nil || !strings.Contains(summary.String(), "decodes") {
		t.Errorf("WriteText: %v\n%s", err, &summary)
	}
	record := NewRecord("bench.json", result)
	if sites, known := record.Declared(); !known || !slices.Contains(sites, "relay.validator") {
		t.Errorf("Declared() = %v, %v", sites, known)
	}

	later := record
	later.MeasuredAt = record.MeasuredAt.Add(time.Hour)
	if both, err := Merge(record, later); err != nil || len(both.Runs) != 2*len(record.Runs) {
		t.Errorf("Merge: %d runs, %v; want twice %d", len(both.Runs), err, len(record.Runs))
	}
	later.Environment = map[string]string{"cpu": "another"}
	for want, records := range map[string][]Record{"none": nil, "same runs": {record, record}, "differ in cpu": {record, later}} {
		if _, err := Merge(records...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Merge: %v, want %q", err, want)
		}
	}
}

func TestDeprecatedInvalid(t *testing.T) {
	series := Series{Scenario: Macro, Path: "raw"}
	r := Record{Runs: []Run{{Series: series, Number: 1}, {Series: series, Number: 2, Unusable: "lost"}}}
	if got, want := r.Invalid(), []Invalid{{"macro_run2", "raw", 2, "lost"}}; !slices.Equal(got, want) {
		t.Errorf("Invalid() = %v, want %v", got, want)
	}
}

func TestDeprecatedComparisons(t *testing.T) {
	got := CompareLock("# one\n# workload: a\nx 1\ny 2\n", "# other\n# workload: b\n\nx 1\r\ny 1\nunreached a.b\n")
	if want := []string{"-# workload: a", "+# workload: b", "+y 1", "-y 2"}; !slices.Equal(got, want) {
		t.Errorf("CompareLock = %q, want %q", got, want)
	}
	if (Place{Node: "A"}).Compare(Place{Node: "B"}) >= 0 {
		t.Error("node A does not sort before node B")
	}
}

func TestDeprecatedMedianInterval(t *testing.T) {
	if median, low, high := MedianInterval([]float64{5, 1, 3, 2, 4}); median != 3 || low != nil || high != nil {
		t.Errorf("five values: %v, %v, %v; want 3 and no interval", median, low, high)
	}
	if median, low, high := MedianInterval([]float64{5, 1, 3, 2, 4, 6}); median != 3.5 || *low != 1 || *high != 6 {
		t.Errorf("six values: %v in [%v, %v], want 3.5 in [1, 6]", median, *low, *high)
	}
}

func TestDeprecatedNames(t *testing.T) {
	got := []string{RunName(WithFilter(Macro, 0), 1), RunName(WithFilter(Micro, 5), 1), RunName(WithFilter(Macro, 5), 2)}
	if want := []string{"macro", "micro_filter5_run1", "macro_filter5_run2"}; !slices.Equal(got, want) {
		t.Errorf("run names %q, want %q", got, want)
	}
	if plain, peers := CutFilter("macro_filter20"); plain != Macro || peers != 20 {
		t.Errorf("CutFilter = %s, %d", plain, peers)
	}
	for file, header := range map[string][]string{"bench.csv": Header(), "published.csv": SeedHeader(), "sites.csv": SitesHeader()} {
		text, err := os.ReadFile("testdata/" + file)
		if first, _, _ := strings.Cut(string(text), "\n"); err != nil || !strings.HasPrefix(strings.Join(header, ",")+",", first+",") {
			t.Errorf("%v does not begin with the columns of %s (%v)", header, file, err)
		}
	}
}
