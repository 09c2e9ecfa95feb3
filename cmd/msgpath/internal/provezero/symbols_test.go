package provezero

import "testing"

func TestCountersSymbols(t *testing.T) {
	for symbol, want := range map[string]bool{
		"m/counters.Decode":                  true,
		"m/counters.(*Set).add":              true,
		"m/counters.Sites":                   true,
		"slices.Sort[[]m/counters.Set]":      true,
		"main..dict.keep[m/counters.Counts]": true,

		"keep[go.shape.struct { Site string; Counts m/counters.Counts }]":        true,
		"keep[go.shape.struct { Set m/counters.SiteCounts }]":                    true,
		"keep[go.shape.struct { m/a.set m/counters.Set },[]m/counters.Set]":      true,
		"keep[go.shape.struct { m/a.set m/counters.Set; N int }]":                false,
		`keep[go.shape.struct { A struct {}; B *m/counters.Site "json:\"-\"" }]`: false,

		"type:.eq.m/counters.Counts": false,
		"m/countersign.Sign":         false,
	} {
		if got := len(CountersSymbols([]string{symbol}, "m/counters")) == 1; got != want {
			t.Errorf("%s belongs to counters: %t, want %t", symbol, got, want)
		}
	}
}
