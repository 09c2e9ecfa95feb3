package gate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// traceWith returns the trace of a service that decodes each message once. events lists the extra functions that the
// user asked to trace, such as "decode=a.F".
func traceWith(events string) verdict.Record {
	series := verdict.Series{Scenario: "orders", Path: verdict.Messages}
	return verdict.Record{
		Settings: map[string]string{verdict.SettingMinBytes: "64 B", verdict.SettingEvents: events},
		Runs: []verdict.Run{{
			Series: series, Number: 1, Messages: 100, Traced: true, Unit: verdict.UnitCall,
			Counted: []string{"decode", "copy"}, Nodes: []verdict.Node{{Name: "-"}},
		}},
		Facts:   []verdict.Fact{{Place: verdict.Place{Series: series, Node: "-", Site: "main.handle", Event: "decode"}, Run: 1, Count: 1, Steady: 1, Bytes: 2000}},
		Samples: []verdict.Sample{{Series: series, Run: 1, Metric: verdict.MessageSize, Value: 2000}},
	}
}

func mustParse(t *testing.T, text []byte) []Budget {
	t.Helper()
	b, err := Parse("budget.yaml", text)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return []Budget{b}
}

func TestDroppedEvents(t *testing.T) {
	var many string // longer than a line of YAML
	for i := range 8 {
		many += fmt.Sprintf("decode=example.org/shop/wire.(Order%d).Parse ", i)
	}
	for name, test := range map[string]struct{ before, after, dropped string }{
		"the same":     {"decode=a.F", "decode=a.F", ""},
		"renamed":      {"decode=a.F", "decode=a.G", ""},
		"more":         {"decode=a.F", "hash=a.H decode=a.F", ""},
		"none before":  {"", "decode=a.F", ""},
		"given twice":  {"decode=a.F decode=a.F", "decode=a.F", ""},
		"many":         {many + "hash=*.(*).H", many + "hash=*.(*).H", ""},
		"the only one": {"decode=a.F", "", "decode=a.F"},
		"one of two":   {"decode=a.F decode=a.G", "decode=a.G decode=a.G", "decode=a.F"},
		"another kind": {"decode=a.F", "hash=a.H", "decode=a.F"},
		"one of many":  {many + "decode=a.F", many, "decode=a.F"},
	} {
		before, after := traceWith(test.before), traceWith(test.after)
		initial, err := Init(before)
		if err != nil {
			t.Fatal(err)
		}
		settings, _, _ := strings.Cut(string(initial), "\nlimits:")
		for limit, report := range map[string]Report{
			"traced": Judge(mustParse(t, initial), after, nil),
			"max":    Judge(mustParse(t, []byte(settings+"limits: [{metric: decodes/msg, max: 1}]")), after, nil),
			"change": Judge(mustParse(t, []byte("limits: [{metric: decodes/msg, change: 0%}]")), after, &before),
		} {
			want := verdict.ExitOK
			if test.dropped != "" {
				want = verdict.ExitUnusable
			}
			if report.ExitCode() != want || test.dropped != "" && !strings.Contains(report.Results[0].Cause, "no longer traced ("+test.dropped+")") {
				t.Errorf("%s, %s: exit code %d, want %d: %+v", name, limit, report.ExitCode(), want, report.Entries())
			}
		}
	}
}

// A limit's "from" field says how the message size was determined. Ratchet must update the field when it lowers the
// limit, so that the limit behaves like one that Init writes for the same run.
func TestRatchetKeepsTheSourceOfTheSize(t *testing.T) {
	for _, test := range []struct{ traced, from, want string }{
		{"{count: 2, steady: 2, bytes: 4000, size: 2000}", "", "{count: 1, steady: 1, bytes: 2000, size: 2000}"},
		{"{count: 2, steady: 2, bytes: 4000, size: 2000}", "declared", "{count: 1, steady: 1, bytes: 2000, from: declared, size: 2000}"},
		{"{count: 2, steady: 2, bytes: 4000, size: 1990}", "copies", "{count: 1, steady: 1, bytes: 2000, from: copies, stacks: 3, size: 2000}"},
		{"{count: 2, steady: 2, bytes: 4000, size: 2000, from: copies, stacks: 4}", "", `{count: 1, steady: 1, bytes: 2000, size: 2000, from: "", stacks: 3}`},
		{`{count: 2, steady: 2, bytes: 4000, size: 2000, from: 'copies'}`, "declared", `{count: 1, steady: 1, bytes: 2000, size: 2000, from: declared}`},
		{`{count: 2, steady: 2, bytes: 4000, size: 2000, from: ""}`, "declared", `{count: 1, steady: 1, bytes: 2000, size: 2000, from: declared}`},
		{
			"\n      count: 2\n      steady: 2\n      bytes: 4 kB\n      size: 2000 # why", "copies",
			"\n      count: 1\n      steady: 1\n      bytes: 2 kB\n      from: copies\n      stacks: 3\n      size: 2000 # why",
		},
		{"{count: 1, steady: 1, bytes: 2000, size: 2000}", "declared", "{count: 1, steady: 1, bytes: 2000, size: 2000}"},
	} {
		const head = "limits:\n  - metric: decodes/msg\n    traced: "
		run := traceWith("")
		run.Runs[0].SizeFrom, run.Runs[0].CopyStacks = test.from, 3
		text, _, err := Ratchet("budget.yaml", []byte(head+test.traced), run)
		if err != nil || string(text) != head+test.want {
			t.Fatalf("%s with a size from %q: %v\n%s", test.traced, test.from, err, text)
		}
		if report := Judge(mustParse(t, text), run, nil); report.ExitCode() != verdict.ExitOK {
			t.Errorf("%s: %+v", text, report.Entries())
		}
	}
}

// The initial budget inferred the message size from copies, but the run given to Ratchet did not. After Ratchet, a
// tenfold larger copy must fail, and not be excused as a larger message.
func TestRatchetedLimitNoticesALargerCopy(t *testing.T) {
	copying := func(bytes float64, from string) verdict.Record {
		r := traceWith("")
		r.Facts[0].Event, r.Facts[0].Bytes, r.Samples[0].Value = "copy", bytes, bytes
		r.Runs[0].SizeFrom, r.Runs[0].CopyStacks = from, 1
		return r
	}
	const initial = "limits: [{metric: copies/msg, traced: {count: 2, steady: 2, bytes: 4000, size: 2000, from: copies, stacks: 2}}]"
	text, _, err := Ratchet("budget.yaml", []byte(initial), copying(200, ""))
	if err != nil {
		t.Fatal(err)
	}
	if report := Judge(mustParse(t, text), copying(2000, verdict.SizeFromCopies), nil); report.ExitCode() != verdict.ExitFailed {
		t.Errorf("exit code %d with %s", report.ExitCode(), text)
	}
}

func TestRatchetSkipsTracedSharedByYAMLAlias(t *testing.T) {
	for _, limits := range []string{
		"{metric: decodes/msg, traced: &t {count: 2, steady: 2, bytes: 4000, size: 2000}}, {metric: copies/msg, traced: *t}",
		"&l {metric: decodes/msg, traced: {count: 2, steady: 2, bytes: 4000, size: 2000}}, {<<: *l, metric: copies/msg}",
		"{metric: decodes/msg, traced: {count: &n 2, steady: *n, bytes: 4000, size: 2000}}",
	} {
		shared := "limits: [" + limits + "]"
		if text, _, err := Ratchet("budget.yaml", []byte(shared), traceWith("")); err != nil || string(text) != shared {
			t.Errorf("%s: %v\n%s", shared, err, text)
		}
	}
}

func TestUnknownFieldOfTraced(t *testing.T) {
	_, err := Parse("budget.yaml", []byte("limits:\n  - metric: decodes/msg\n    traced: {cuont: 1}"))
	if want := `budget.yaml:3: unknown field "cuont"; there are count, steady, bytes, size, stacks, from, handwritten, delegated`; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// Parse must refuse other bounds beside "traced", because Judge would silently ignore them.
func TestTracedWithOtherBoundsIsRefused(t *testing.T) {
	const limit = "limits: [{metric: copies/msg, traced: {count: 2, steady: 2, bytes: 8000, size: 4000}"
	for _, bound := range []string{"", ", min: 1", ", max: 1", ", equal: 1", ", change: 0%"} {
		if _, err := Parse("budget.yaml", []byte(limit+bound+"}]")); (err == nil) != (bound == "") {
			t.Errorf("with %q: error %v", bound, err)
		}
	}
}

func TestMalformedTracedIsRefused(t *testing.T) {
	for _, limit := range []string{
		"metric: copies/msg, traced: {count: 2, steady: 2, bytes: 8000}",
		"metric: copies/msg, traced: {count: 2, steady: 2, bytes: 8000, size: -1}",
		"metric: copies/msg, traced: {count: 2, steady: 5%, bytes: 8000, size: 4000}",
		"metric: [copies/msg, time/msg], traced: {count: 2, steady: 2, bytes: 8000, size: 4000}",
		"metric: time/msg, traced: {count: 2, steady: 2, bytes: 8000, size: 4000}",
	} {
		if _, err := Parse("budget.yaml", []byte("limits: [{"+limit+"}]")); err == nil || !strings.Contains(err.Error(), "traced needs") {
			t.Errorf("%s: error %v", limit, err)
		}
	}
}

// If Init left a figure out of the budget, a later rise of that figure would pass.
func TestInitKeepsEveryFigureOfATrace(t *testing.T) {
	for want, edit := range map[string]func(*verdict.Record){
		"{count: 1, steady: 1, bytes: 2000, size: 2000}":         func(*verdict.Record) {},
		"{count: 0, steady: 0, bytes: 0, size: 2000, stacks: 0}": func(*verdict.Record) {}, // the limit on copies
		"{count: 1, steady: 0, bytes: 2000, size: 2000}":         func(r *verdict.Record) { r.Facts[0].Steady = 0 },
		"bytes: 2000, size: 2000, from: declared}":               func(r *verdict.Record) { r.Runs[0].SizeFrom = verdict.SizeDeclared },
		"bytes: 2000, size: 2000, from: copies, stacks: 0}":      func(r *verdict.Record) { r.Runs[0].SizeFrom = verdict.SizeFromCopies },
		"size: 2000, handwritten: 1}":                            func(r *verdict.Record) { r.Facts[0].HandWritten = 1 },
		"size: 2000, delegated: 1}":                              func(r *verdict.Record) { r.Facts[0].Delegated = 1 },
	} {
		run := traceWith("")
		edit(&run)
		if initial, err := Init(run); err != nil || !strings.Contains(string(initial), want) {
			t.Errorf("error %v, want %s in:\n%s", err, want, initial)
		}
	}
}
