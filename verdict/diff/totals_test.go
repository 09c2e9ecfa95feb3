package diff

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/base/lists"
	"github.com/msgpath/msgpath/verdict"
)

// reread writes r with write, and returns the record that is read back.
func reread(t *testing.T, write func(io.Writer, verdict.Record) error, r verdict.Record) verdict.Record {
	t.Helper()
	var text bytes.Buffer
	if err := write(&text, r); err != nil {
		t.Fatal(err)
	}
	return parse(t, text.String())
}

func TestExactTotals(t *testing.T) {
	saving := func() verdict.Record {
		skipped := verdict.Place{Series: verdict.Series{Scenario: "macro", Path: "envelope"}, Node: "A", Site: "relay.envelope", Event: "hash"}
		r := benchData(t)
		r.Facts = slices.DeleteFunc(r.Facts, func(f verdict.Fact) bool { return f.Place == skipped })
		r.Lines = slices.DeleteFunc(r.Lines, func(l verdict.Line) bool { return l.Place == skipped })
		return r
	}
	twoLines := saving()
	for i, l := range twoLines.Lines {
		twoLines.Lines[i].At = append(slices.Clone(l.At), "relay/retry.go:9")
	}
	uncounted := saving()
	uncounted.Facts = slices.DeleteFunc(uncounted.Facts, func(f verdict.Fact) bool { return f.Site == "relay.publish" })
	uncounted.Sites = lists.Except(uncounted.Sites, []string{"relay.publish"})
	larger := editFacts(benchData(t), "micro zerocopy node relay.envelope", func(f *verdict.Fact) { f.Bytes += 12 })
	lock := reread(t, verdict.WriteLock, benchData(t))

	const (
		atLine = "BETTER: relay/dispatch.go:29 hashes every message once less, on envelope (macro A)\n"
		hashes = "per message before after macro envelope hashes 3 2"
	)
	for name, tt := range map[string]struct {
		before, after    verdict.Record
		headline, tables string
	}{
		"JSON":                  {benchData(t), saving(), atLine, hashes},
		"a lock and a run":      {lock, saving(), atLine, hashes},
		"a site with two lines": {lock, twoLines, "BETTER: relay.envelope hashes", hashes},
		"two locks":             {lock, reread(t, verdict.WriteLock, saving()), "BETTER: relay.envelope hashes", hashes},
		"CSV":                   {reread(t, verdict.WriteCSV, benchData(t)), reread(t, verdict.WriteCSV, saving()), "BETTER: the code hashes", hashes},
		"a few bytes":           {lock, larger, "WORSE", "per message before after micro zerocopy hashed 65000 B 65012 B"},
		"a counter is gone":     {benchData(t), uncounted, "WORSE", ""},
		"one run of two": {
			parse(t, goBench("1 decodes/op", "1 decodes/op")), parse(t, goBench("1 decodes/op", "2 decodes/op")),
			"WORSE", "per message before after Relay decodes 1 2",
		},
	} {
		text := render(t, "txt", Compare(tt.before, tt.after, Options{}))
		_, tables, _ := strings.Cut(text, "\n\n")
		if !strings.HasPrefix(text, tt.headline) || strings.Join(strings.Fields(tables), " ") != tt.tables {
			t.Errorf("%s: want %q and %q, got\n%s", name, tt.headline, tt.tables, text)
		}
	}
}

func TestTextSaysOnceThatTimeWasNotJudged(t *testing.T) {
	before := parse(t, goBench("1 decodes/op 90 ns/op"))
	for _, after := range []string{"1 decodes/op 99 ns/op", "2 decodes/op 99 ns/op"} {
		r := Compare(before, parse(t, goBench(after)), Options{})
		if text := render(t, "txt", r); strings.Count(text, "not compared") != 1 || !strings.Contains(text, "needs 5 runs") {
			t.Errorf("%s:\n%s", after, text)
		}
		if text := render(t, "md", r); !strings.Contains(text, "| 99.0 ns |") {
			t.Errorf("%s: the Markdown has no times:\n%s", after, text)
		}
	}
}

func TestTotalsOfAMoveThatFails(t *testing.T) {
	for name, tt := range map[string]struct{ before, after, want string }{
		"more bytes":                 {"B,handler,100,1600", "B,store,100,400000", "hashed 16 B 4.00 kB"},
		"fewer events of more bytes": {"B,handler,200,1600", "B,store,100,400000", "hashes 2 1 hashed 16 B 4.00 kB"},
		"to another node":            {"A,handler,100,1600", "B,store,100,1600", ""},
	} {
		text := render(t, "txt", Compare(hashesAt(t, tt.before), hashesAt(t, tt.after), Options{}))
		_, rows, _ := strings.Cut(strings.Join(strings.Fields(text), " "), "before after ingest ")
		if rows != tt.want {
			t.Errorf("%s: want the totals %q, got\n%s", name, tt.want, text)
		}
	}
}
