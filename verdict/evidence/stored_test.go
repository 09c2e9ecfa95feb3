package evidence_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

func serialized(write func(io.Writer, verdict.Record) error, r verdict.Record) string {
	var text strings.Builder
	return must(&text, write(&text, r)).String()
}

func parsed(text string) verdict.Record { return must(verdict.Read([]byte(text))) }

// relayRecord has two scenarios, each with two events at two sites.
func relayRecord(runs int) verdict.Record {
	r := verdict.Record{Sites: []string{"relay.in", "relay.out"}}
	for i := range 2 * runs {
		run := verdict.Run{
			Series: verdict.Series{Scenario: fmt.Sprint("case", i%2), Path: "zerocopy"}, Number: 1 + i/2, Messages: 10,
			Nodes: []verdict.Node{{Name: "B", Role: verdict.RoleAll, Delivered: 10}}, Counted: verdict.CounterEvents,
		}
		r.Runs = append(r.Runs, run)
		for j := range 4 {
			place := verdict.Place{Series: run.Series, Node: "B", Site: r.Sites[j/2], Event: verdict.Events[j%2]}
			r.Facts = append(r.Facts, verdict.Fact{Place: place, Run: run.Number, Count: 1, Bytes: 500})
		}
	}
	return r
}

// damagedLines returns damaged copies of text. Each match of word is deleted, misspelt or replaced by n/a, both in one
// place and everywhere. A further copy lacks all lines that contain the match.
func damagedLines(text string, word *regexp.Regexp) (all []string) {
	lines := strings.SplitAfter(text, "\n")
	for _, at := range word.FindAllStringIndex(text, -1) {
		old := text[at[0]:at[1]]
		for _, edit := range []string{"", old[:1] + "x" + old[1:], "n/a"} {
			all = append(all, text[:at[0]]+edit+text[at[1]:], strings.ReplaceAll(text, old, edit))
		}
		all = append(all, strings.Join(slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return strings.Contains(l, old) }), ""))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func TestDamagedJSONAndLocksNeverPass(t *testing.T) {
	jsonWord := regexp.MustCompile(`\{"scenario.*|"run": \d|"\w+"`)
	lockWord := regexp.MustCompile(`case\d|zerocopy|relay\.\w+|decode|hash|\d+\.000`)
	trailingComma := regexp.MustCompile(`,(\s*\])`)
	for seed := range uint64(2) {
		random := rand.New(rand.NewPCG(seed, 1))
		worse := func(runs int) verdict.Record {
			r := relayRecord(runs)
			f := &r.Facts[random.IntN(len(r.Facts))]
			f.Count, f.Bytes = f.Count+float64(seed%2), 2*f.Bytes
			return r
		}
		var files []string
		for _, text := range damagedLines(serialized(verdict.WriteJSON, worse(2)), jsonWord) {
			text = trailingComma.ReplaceAllString(text, "$1")
			if json.Valid([]byte(text)) {
				files = append(files, text)
			}
		}
		lock := serialized(verdict.WriteLock, worse(1))
		for _, text := range damagedLines(lock, lockWord) {
			// Skip locks in which a series keeps only some of its 4 lines: they validly describe less work.
			if kept := min(strings.Count(text, "case0 zerocopy"), strings.Count(text, "case1 zerocopy")); kept == 0 || kept == 4 {
				files = append(files, text)
			}
		}
		for _, before := range []verdict.Record{relayRecord(1), parsed(serialized(verdict.WriteLock, relayRecord(1)))} {
			exits := exitCodesAgainst(before, false)
			judged := 0
			if codes := exits(relayRecord(2)); slices.Max(codes) != verdict.ExitOK {
				t.Fatalf("exit codes %v without a regression", codes)
			}
			for _, text := range files {
				after, err := verdict.Read([]byte(text))
				if err != nil {
					continue
				}
				judged++
				if codes := exits(after); slices.Contains(codes, verdict.ExitOK) {
					t.Fatalf("seed %d: exit codes %v for\n%s", seed, codes, text)
				}
			}
			if judged < 50 {
				t.Errorf("only %d files reached a verdict", judged)
			}
		}
	}
}

func TestLockEscapesFreeText(t *testing.T) {
	const text = "x\x1b[2J\ncase0 zerocopy B relay.in copy 9.000 n/a"
	r := relayRecord(1)
	r.Settings, r.Sites = map[string]string{"workload": text}, append(r.Sites, text)
	if lock := serialized(verdict.WriteLock, r); strings.Contains(lock, "\x1b") ||
		len(parsed(lock).Facts) != len(r.Facts) {
		t.Errorf("text was not escaped: %q", lock)
	}
}

func TestPartlyComparableFiles(t *testing.T) {
	const header = "scenario,payload_profile,role,hashed_MB,msgs,wall_ms,msg_per_s,ns_per_msg_p50,ns_per_msg_p99,decodes_per_msg,hashes_per_msg,decoded_MB,occupied_mem_delta_MB,gc_collections\n"
	csv := func(rows ...string) string {
		return header + strings.Join(append(rows, ""), ",1000,10,100,1,2,1,1,5,1,1\n")
	}
	const line = "BenchmarkA-4 10 1 decodes/op"
	for name, test := range map[string]struct {
		before, after string
		exit          int
		says          string
	}{
		"new row with another profile": {csv("a,1kB,all,5"), csv("a,1kB,all,10", "b,2kB,all,5"), 1, "hashes 5.00 kB more"},
		"profile spelt differently":    {csv("a,1kB,all,5"), csv("a,1 KB,all,10"), 1, "hashes 5.00 kB more"},
		"another profile":              {csv("a,1kB,all,5"), csv("a,2kB,all,10"), 0, "bytes are not compared"},
		"totals filtered out":          {csv("a,1kB,publisher,5", "a,1kB,receiver,5"), csv("a,1kB,publisher,5", "a,1kB,receiver,10"), 3, "role all"},
		"own unit is NaN":              {line + " NaN hits\n", line + " +Inf hits\n", 0, "SAME"},
		"own unit became NaN":          {line + " 1 hits\n", line + " NaN hits\n", 1, "no longer reported (hits)"},
		"lock without its events":      {"# lock\nA - - - decode 1.000 n/a\n", line + "\n", 3, "regenerate"},
	} {
		got := diff.Compare(parsed(test.before), parsed(test.after), diff.Options{})
		if got.Exit != test.exit || !strings.Contains(fmt.Sprint(got), test.says) {
			t.Errorf("%s: got %+v, want exit code %d and %q", name, got, test.exit, test.says)
		}
	}
}
