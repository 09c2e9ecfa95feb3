package gate

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// A handshake is a benchmark that copies each message once, and decodes only a few times in a run.
type handshake struct {
	n       int     // iterations
	decodes float64 // total for the run
	size    float64 // bytes per decode
}

// text returns the line that go test prints, with the metrics of counterstest.PerOp.
func (h handshake) text() string {
	result := testing.BenchmarkResult{N: h.n, T: time.Second, Extra: make(map[string]float64)}
	for _, site := range []string{"", "notes.send:"} {
		maps.Copy(result.Extra, map[string]float64{site + "copies/op": 1, site + "copied-B/op": 2e6})
	}
	result.Extra["decodes/op"] = 0
	if h.decodes > 0 {
		for _, site := range []string{"", "notes.open:"} {
			result.Extra[site+"decodes/op"] = h.decodes / float64(h.n)
			result.Extra[site+"decoded-B/op"] = h.decodes * h.size / float64(h.n)
		}
	}
	return fmt.Sprintf("BenchmarkHandshake-2\t%s\n", result)
}

func mustRead(t *testing.T, text string) verdict.Record {
	t.Helper()
	r, err := verdict.Read([]byte(text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return r
}

// exitCodes returns the exit code of each way to compare after with before: directly, by a lock and by budgets. The
// extra entry "lock of both" is ExitOK if WriteLock accepts before and after as two runs of the same code.
func exitCodes(t *testing.T, before, after handshake) map[string]int {
	t.Helper()
	base, run := mustRead(t, before.text()), mustRead(t, after.text())
	var lock bytes.Buffer
	if err := verdict.WriteLock(&lock, base); err != nil {
		t.Fatal(err)
	}
	initial, err := Init(base)
	if err != nil {
		t.Fatal(err)
	}
	ratcheted, _, err := Ratchet("budget.yaml", []byte("limits: [{metric: [decodes/msg], max: 5}]"), base)
	if err != nil {
		t.Fatal(err)
	}
	exits := map[string]int{
		"diff":           diff.Compare(base, run, diff.Options{}).Exit,
		"diff with lock": diff.Compare(mustRead(t, lock.String()), run, diff.Options{}).Exit,
		"gate init":      Judge(mustParse(t, initial), run, nil).ExitCode(),
		"gate ratchet":   Judge(mustParse(t, ratcheted), run, nil).ExitCode(),
		"change":         Judge(mustParse(t, []byte("limits: [{metric: decodes/msg, change: 0%}]")), run, &base).ExitCode(),
		"version 1":      Judge(parseV1(t, "limits: [{metric: decodes/op, change: {max: 0%}}]"), run, &base).ExitCode(),
		"lock of both":   verdict.ExitOK,
	}
	if verdict.WriteLock(&lock, mustRead(t, before.text()+after.text())) != nil {
		exits["lock of both"] = verdict.ExitFailed
	}
	return exits
}

func TestRareEventPassesAtAnyIterations(t *testing.T) {
	for _, size := range []float64{30, 1000} {
		for _, n := range [][]int{{90_000, 60_000}, {1_000_000, 2500}, {1500, 1200}, {9_000_000, 7_000_000}, {50_000_000, 15_000_000}} {
			fast, slow := handshake{n[0], 1, size}, handshake{n[1], 1, size}
			for before, after := range map[handshake]handshake{fast: slow, slow: fast} {
				for name, exit := range exitCodes(t, before, after) {
					if exit != verdict.ExitOK {
						t.Errorf("%s: exit code %d from %+v to %+v", name, exit, before, after)
					}
				}
			}
		}
	}
}

func TestRiseOfRareEventFails(t *testing.T) {
	for _, decodes := range [][]float64{{0, 100}, {1, 100}, {100, 200}, {100, 160}, {1000, 1100}, {100_000, 100_100}} {
		before, after := handshake{100_000, decodes[0], 30}, handshake{100_000, decodes[1], 30}
		for name, exit := range exitCodes(t, before, after) {
			if exit != verdict.ExitFailed {
				t.Errorf("%s: exit code %d from %+v to %+v", name, exit, before, after)
			}
		}
	}
}

func TestLimitOfZeroAdmitsNothing(t *testing.T) {
	never := handshake{1_000_000, 0, 0}
	base := mustRead(t, never.text())
	budgets := make(map[string][]Budget)
	for _, figure := range []string{"decodes/msg", "decoded bytes/msg", "decodes/msg, site: 'notes.*'"} {
		for _, bound := range []string{"max: 0", "equal: 0", "min: 0, max: 0", "change: 0", "change: 50%", "max: 1, change: 0%"} {
			text := fmt.Sprintf("limits: [{metric: %s, %s}]", figure, bound)
			budgets[text] = mustParse(t, []byte(text))
		}
	}
	for _, bound := range []string{"hard: {max: 0}", "change: {max: 0%}"} {
		budgets["version 1, "+bound] = parseV1(t, "limits: [{metric: decodes/op, "+bound+"}]")
	}

	for after, want := range map[handshake]int{
		{2500, 0, 0}:           verdict.ExitOK,
		{1_000_000, 245, 1000}: verdict.ExitFailed, // one message in 4,096
		{1_000_000, 1, 30}:     verdict.ExitFailed,
	} {
		exits := exitCodes(t, never, after)
		delete(exits, "lock of both") // this entry is not a comparison
		for name, budget := range budgets {
			exits[name] = Judge(budget, mustRead(t, after.text()), &base).ExitCode()
		}
		for name, exit := range exits {
			if exit != want {
				t.Errorf("%s: exit code %d for %+v, want %d", name, exit, after, want)
			}
		}
	}
}

// One decode per batch of 4,096 messages rounds to 0.000 per message. It still processes the bytes of every message, so
// it must not be ignored as rare.
func TestRiseOfBatchedEventFails(t *testing.T) {
	const iterations, batches, size = 1_000_000, 244, 4096 * 100
	for _, decodes := range [][]float64{{0, batches}, {batches, 2 * batches}} {
		before, after := handshake{iterations, decodes[0], size}, handshake{iterations, decodes[1], size}
		exits := exitCodes(t, before, after)
		delete(exits, "lock of both") // this entry is not a comparison
		for name, exit := range exits {
			if exit != verdict.ExitFailed {
				t.Errorf("%s: exit code %d from %+v to %+v", name, exit, before, after)
			}
		}
	}
}

func TestBytesOfRareEvent(t *testing.T) {
	before := handshake{90_000, 1, 3000}.text()
	moved := strings.NewReplacer("notes.open", "notes.accept").Replace
	for name, c := range map[string]struct {
		after, verdict string
	}{
		"fewer iterations":         {handshake{60_000, 1, 3000}.text(), "SAME"},
		"more iterations":          {handshake{200_000, 1, 3000}.text(), "SAME"},
		"moved to another site":    {moved(handshake{60_000, 1, 3000}.text()), "SAME"},
		"larger":                   {handshake{90_000, 1, 3300}.text(), "WORSE"},
		"larger, fewer iterations": {handshake{60_000, 1, 3300}.text(), "WORSE"},
		"larger and moved":         {moved(handshake{60_000, 1, 3300}.text()), "WORSE"},
	} {
		if r := diff.Compare(mustRead(t, before), mustRead(t, c.after), diff.Options{}); r.Verdict != c.verdict {
			t.Errorf("%s: %+v, want %s", name, r.Headline(), c.verdict)
		}
	}
}

func TestRatchetOfBytes(t *testing.T) {
	const limits = "limits:\n- {metric: copied bytes/msg, max: %d}\n- {metric: decoded bytes/msg, max: %d}\n"
	loose := fmt.Sprintf(limits, 4_000_000, 100)
	for name, c := range map[string]struct {
		run     handshake
		decoded int
	}{
		"a rare event keeps its limit": {handshake{90_000, 1, 3000}, 100},
		"a frequent event":             {handshake{90_000, 90_000, 30}, 30},
		"no event":                     {handshake{90_000, 0, 0}, 0},
	} {
		run := mustRead(t, c.run.text())
		got, _, err := Ratchet("budget.yaml", []byte(loose), run)
		if want := fmt.Sprintf(limits, 2_000_000, c.decoded); err != nil || string(got) != want {
			t.Fatalf("%s: %v\n%s\nwant\n%s", name, err, got, want)
		}
		if report := Judge(mustParse(t, got), run, nil); report.ExitCode() != verdict.ExitOK {
			t.Errorf("%s: %+v", name, report.Entries())
		}
	}
}

// Files from release bc1b3f45, which compared counts without a tolerance, must still work. testdata/unrounded has what
// that release's lock, gate init and gate ratchet commands wrote for fast.txt.
func TestUnroundedFilesStillPass(t *testing.T) {
	file := func(name string) []byte {
		text, err := os.ReadFile("testdata/unrounded/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	for name, want := range map[string]int{"fast.txt": verdict.ExitOK, "slow.txt": verdict.ExitOK, "worse.txt": verdict.ExitFailed} {
		run := mustRead(t, string(file(name)))
		for _, budget := range []string{"init.yaml", "ratcheted.yaml"} {
			if report := Judge(mustParse(t, file(budget)), run, nil); report.ExitCode() != want {
				t.Errorf("%s against %s: want exit code %d: %+v", name, budget, want, report.Entries())
			}
		}
		if r := diff.Compare(mustRead(t, string(file("fast.lock"))), run, diff.Options{EveryChange: true}); r.Exit != want {
			t.Errorf("%s against the lock: want exit code %d: %+v", name, want, r.Headline())
		}
	}
}
