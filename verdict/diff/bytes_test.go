package diff

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestBytesAndVanishedMetrics(t *testing.T) {
	csv := func(replace ...string) string {
		return csvHeader + strings.NewReplacer(replace...).Replace(csvRow("micro_run1", "2.000", "2.000"))
	}
	hashed := goBench("2 hashes/op 1000 hashed-B/op")
	for _, tt := range []struct{ name, before, after, verdict, says string }{
		{"doubled", csv(), csv("130.00", "260.00"), "WORSE", "hashes 130 kB more of every message, in micro"},
		{"halved", csv(), csv("130.00", "65.00"), "BETTER", "hashes 65.0 kB less of every message"},
		{"rounding", csv(), csv("130.00", "130.01"), "SAME", ""},
		{"beyond rounding", csv(), csv("130.00", "130.02"), "WORSE", "20 B more"},
		{"more messages", csv(), csv(",1000,", ",2000,", "130.00", "260.00", "130.11", "260.21"), "SAME", ""},
		{"an inexact mix", csv(), csv(",1000,", ",50,", "130.00", "6.70", "130.11", "6.71"), "SAME", ""},
		{"another profile", csv(), csv("150kB", "410kB", "130.00", "260.00"), "SAME", "bytes are not compared"},
		{"iterations", hashed, goBench("2 hashes/op 1015 hashed-B/op"), "SAME", ""},
		{"fewer events of more bytes", hashed, goBench("1 hashes/op 1030 hashed-B/op"), "WORSE", "30 B more"},
		{"bytes vanished", hashed, goBench("2 hashes/op"), "WORSE", "no longer reported (hashed bytes/msg)"},
		{"bytes went with their event", goBench("1 decodes/op 1 copies/op 9 copied-B/op"), goBench("1 decodes/op 0 copies/op"), "BETTER", ""},
		{"a unit vanished", goBench("1 decodes/op 1 parses/op"), goBench("1 decodes/op"), "WORSE", "no longer reported (parses/op)"},
		{"a shorter session", goBench("1 decodes/op", "1 decodes/op"), goBench("1 decodes/op"), "SAME", "only 1 of the baseline's 2 runs"},
	} {
		r := Compare(parse(t, tt.before), parse(t, tt.after), Options{})
		if r.Verdict != tt.verdict || !slices.ContainsFunc(r.headlineAndNotes(), func(l Statement) bool { return strings.Contains(l.Sentence, tt.says) }) {
			t.Errorf("%s: got %v, want %s and %q", tt.name, r.headlineAndNotes(), tt.verdict, tt.says)
		}
	}
}

func TestPublishedRowsAreComparedWithBaselinePath(t *testing.T) {
	published := readFile(t, "testdata/logos-step1.csv")
	for _, name := range []string{"schema2.json", "schema2.lock", "bench.csv", "bench.txt"} {
		ours := readFile(t, "../testdata/"+name)
		baseline := ours.Only(func(s verdict.Series, _ int) bool { return s.Path == "baseline" })
		for _, r := range []Result{Compare(published, ours, Options{}), Compare(baseline, published, Options{})} {
			if r.Verdict != "SAME" || r.Equal != 4 || !strings.Contains(r.Notes[0], "rows without a path") {
				t.Errorf("%s: %v", name, r.headlineAndNotes())
			}
		}
	}
	larger := editFacts(benchData(t), "macro baseline", func(f *verdict.Fact) { f.Bytes *= 1.002 })
	if r := Compare(published, larger, Options{}); r.Verdict != "WORSE" {
		t.Errorf("0.2 %% more bytes: %v", r.headlineAndNotes())
	}
}

// A metric that vanishes fails the comparison. One exception is the time of a run's twin, an identical run that only
// measures noise.
func TestOnlyTheTwinMayVanish(t *testing.T) {
	for metric, want := range map[string]int{"A/A-time/msg": verdict.ExitOK, verdict.TwinTime: verdict.ExitOK, verdict.Missed: verdict.ExitFailed} {
		before := benchData(t)
		before.Samples = append(before.Samples, verdict.Sample{Series: before.Runs[0].Series, Run: 1, Metric: metric, Value: 1})
		if r := Compare(before, benchData(t), Options{}); r.Exit != want {
			t.Errorf("%s: %v, want exit code %d", metric, r.headlineAndNotes(), want)
		}
	}
}

func TestEffectsAreExact(t *testing.T) {
	with := func(effects float64) verdict.Record {
		s := verdict.Series{Scenario: "burst", Path: "worker"}
		return verdict.Record{Runs: []verdict.Run{{Series: s, Number: 1}}, Samples: []verdict.Sample{{Series: s, Run: 1, Metric: verdict.Effects, Value: effects}}}
	}
	for effects, want := range map[float64]string{1: "SAME", 0.9999: "WORSE", 1.0001: "WORSE"} {
		if r := Compare(with(1), with(effects), Options{}); r.Verdict != want {
			t.Errorf("%v effects: %v, want %s", effects, r.headlineAndNotes(), want)
		}
	}
}
